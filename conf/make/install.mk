# The installation and the packages. The Makefile includes this file.

# --- Apache Kafka's controller: the daemon looks for its jars in ../controller/libs and ../share/penstock/controller/libs ---
CONTROLLER ?= build/controller
HAS_JARS    = $(wildcard $(CONTROLLER)/libs/*.jar)
.PHONY: controller install-controller
controller: ## download and verify the jars that a node of a cluster needs; install, deb, rpm and image then include them
	$(Q)conf/controller/fetch.sh $(CONTROLLER)/libs
install deb rpm image: $(filter controller,$(MAKECMDGOALS))

# Does nothing before `make controller`. The jars of another release must not stay on the class path.
install-controller:
ifneq ($(HAS_JARS),)
	rm -rf $(DATA)/penstock/controller/libs
	install -D -m 644 -t $(DATA)/penstock/controller/libs $(CONTROLLER)/libs/*.jar
	install -m 644 conf/controller/jars.txt conf/controller/LICENSES $(DATA)/penstock/controller/
	install -D -m 644 -t $(UNIT)/penstock.service.d conf/controller/controller.conf
endif

# --- installation ---
.PHONY: install uninstall

# Files that `sudo make install` built are handed to the owner of the tree, so that the next build needs no sudo.
# Existing settings keep their owner and mode, because a broker may be reading them as another user. make expands this before it installs a file.
NEW_SETTINGS_DIR = $(if $(wildcard $(SYSCONFDIR)/penstock/penstock.properties),,$(SYSCONFDIR)/penstock)
install: all ## install below $(DESTDIR)$(PREFIX): programs, library, manuals, completion, unit file
	@find $(BUILD) -user root -exec chown -h --reference=Makefile {} + 2>/dev/null || true
	$(Q)$(MAKE) --no-print-directory install-files install-controller
	$(if $(DESTDIR),,$(Q)conf/installed.sh $(LIBDIR)/libpenstock.so.$(SOVERSION) $(PREFIX)/lib/sysusers.d/penstock.conf $(NEW_SETTINGS_DIR))

.PHONY: library install-library install-library-files
library: ## build only libpenstock, on all CPUs; conf/deps.sh --library installs the packages for it
	+$(Q)$(build_on_all_cpus) $(CLIENT_A) $(CLIENT_SO)
ifneq ($(word 2,$(MAKECMDGOALS)),)
library: $(CLIENT_A) $(CLIENT_SO)
endif

install-library: library ## build and install only libpenstock, its headers, and its files for pkg-config and CMake
	@find $(BUILD) -user root -exec chown -h --reference=Makefile {} + 2>/dev/null || true
	$(Q)$(MAKE) --no-print-directory install-library-files
	$(if $(DESTDIR),,$(Q)conf/installed.sh $(LIBDIR)/libpenstock.so.$(SOVERSION))

# install-files installs without building. The packages and the installation test use it.
BIN      = $(DESTDIR)$(PREFIX)/bin
SBIN     = $(DESTDIR)$(PREFIX)/sbin
LIB      = $(DESTDIR)$(LIBDIR)
DATA     = $(DESTDIR)$(PREFIX)/share
UNIT     = $(DESTDIR)$(PREFIX)/lib/systemd/system
SYSUSERS = $(DESTDIR)$(PREFIX)/lib/sysusers.d
.PHONY: install-files valid-destination

# If the shell splits a path at a space, `rm -rf` deletes the folder that the first word names.
install-library-files install-controller uninstall: valid-destination
install-files: SETTINGS_DIR = $(DESTDIR)$(SYSCONFDIR)
valid-destination:
	@$(if $(filter 3,$(shell set -- $(DATA) $(LIB)/ $(SETTINGS_DIR)/; echo $$#)),:, \
	    $(error DESTDIR, PREFIX, LIBDIR or SYSCONFDIR contains a space. Choose a path without one))

install-library-files:
	install -d $(LIB)/pkgconfig $(LIB)/cmake/Penstock $(DESTDIR)$(PREFIX)/include/penstock
	install -m 644 $(CLIENT_A) $(LIB)/
	install -m 755 $(CLIENT_SO).$(SOVERSION) $(LIB)/
	ln -sf libpenstock.so.$(SOVERSION) $(LIB)/libpenstock.so
	install -m 644 client/include/penstock/*.h $(DESTDIR)$(PREFIX)/include/penstock/
	sed 's|@PREFIX@|$(PREFIX)|; s|@VERSION@|$(VERSION)|; s|^libdir=.*|libdir=$(LIBDIR:$(PREFIX)/%=$${prefix}/%)|' \
	    client/penstock.pc.in | sed 's|@STATIC_LIBS@|$(BASE_STATIC_LIBS)|' >$(LIB)/pkgconfig/penstock.pc
	sed "s|@INCLUDE@|$$(realpath -ms --relative-to=$(LIBDIR) $(PREFIX)/include)|; s|@STATIC_LIBS@|$(BASE_STATIC_LIBS)|" client/PenstockConfig.cmake.in \
	    >$(LIB)/cmake/Penstock/PenstockConfig.cmake
	sed 's|@VERSION@|$(VERSION)|' client/PenstockConfigVersion.cmake.in >$(LIB)/cmake/Penstock/PenstockConfigVersion.cmake
	chmod 644 $(LIB)/pkgconfig/penstock.pc $(LIB)/cmake/Penstock/*.cmake

install-files: install-library-files
	install -d $(BIN) $(SBIN) $(UNIT) $(SYSUSERS) \
	    $(addprefix $(DATA)/man/,man1 man3 man8) $(DATA)/bash-completion/completions $(DATA)/zsh/site-functions \
	    $(DATA)/doc/penstock $(addprefix $(DATA)/penstock/,prometheus grafana)
	test -d $(DESTDIR)$(SYSCONFDIR)/penstock || install -d $(DESTDIR)$(SYSCONFDIR)/penstock
	install -m 755 $(BUILD)/penstockd $(BUILD)/penstock $(BIN)/
	test $(SBIN) -ef $(BIN) || ln -sf ../bin/penstockd $(SBIN)/penstockd # on Fedora and Arch, sbin is a link to bin
	install -m 644 conf/protect-settings.sh $(DATA)/penstock/
	for page in $(MANUALS); do install -m 644 $$page $(DATA)/man/man$${page##*.}/ || exit 1; done
	install -m 644 conf/completion/penstock.bash $(DATA)/bash-completion/completions/penstock
	ln -sf penstock $(DATA)/bash-completion/completions/penstockd
	install -m 644 conf/completion/_penstock $(DATA)/zsh/site-functions/
	install -m 644 LICENSE conf/penstock.properties $(DATA)/doc/penstock/
	conf/packages/notices.sh >$(DATA)/doc/penstock/THIRD-PARTY-LICENSES
	chmod 644 $(DATA)/doc/penstock/THIRD-PARTY-LICENSES
	rm -rf $(DATA)/doc/penstock/broker/docs $(DATA)/doc/penstock/client/docs # an earlier release may have other pages
	conf/man/install_manual.sh $(DATA)/doc/penstock
	install -m 644 conf/prometheus/README.md $(addprefix conf/prometheus/,prometheus.yml rules.yml alerts.yml) $(DATA)/penstock/prometheus/
	install -m 644 conf/grafana/* $(DATA)/penstock/grafana/
	sed 's|@PREFIX@|$(PREFIX)|; s|@SYSCONFDIR@|$(SYSCONFDIR)|; s|^RestartSec=.*|RestartSec=100ms|' conf/penstock.service >$(UNIT)/penstock.service
	chmod 644 $(UNIT)/penstock.service
	install -m 644 conf/penstock-pause.service $(UNIT)/
	install -m 644 conf/penstock.sysusers $(SYSUSERS)/penstock.conf
	test -e $(DESTDIR)$(SYSCONFDIR)/penstock/penstock.properties || \
	    install -m 600 conf/installed.properties $(DESTDIR)$(SYSCONFDIR)/penstock/penstock.properties

uninstall: ## undo `make install` with the same PREFIX and DESTDIR; keeps the configuration, the data and the system user
	rm -f $(BIN)/penstock $(BIN)/penstockd $(SBIN)/penstockd $(LIB)/libpenstock.* $(LIB)/pkgconfig/penstock.pc \
	    $(UNIT)/penstock.service $(UNIT)/penstock-pause.service $(UNIT)/penstock.service.d/controller.conf $(SYSUSERS)/penstock.conf $(DATA)/bash-completion/completions/penstock $(DATA)/bash-completion/completions/penstockd \
	    $(DATA)/zsh/site-functions/_penstock $(foreach page,$(notdir $(MANUALS)),$(DATA)/man/man$(subst .,,$(suffix $(page)))/$(page))
	rm -rf $(LIB)/cmake/Penstock $(DESTDIR)$(PREFIX)/include/penstock $(DATA)/doc/penstock $(DATA)/penstock
	$(if $(DESTDIR),,ldconfig || true)

# --- packages: deb, rpm, image and wheel build first; the *-files targets, which the tests call, only package ---
PACKAGES = $(BUILD)/packages
# A fixed timestamp makes the packages of the same programs identical. The daemon itself is reproducible only with PGO=no.
release deb-files rpm-files image-files wheel-files: export SOURCE_DATE_EPOCH ?= $(shell git log -1 --format=%ct 2>/dev/null || date +%s)
.PHONY: release deb deb-files rpm rpm-files image image-files wheel wheel-files
release: controller ## build the packages, archives, images, chart and wheels for amd64 and arm64 in build/dist (conf/deps.sh --release)
	$(Q)PGO=$(PGO) conf/packages/release.sh $(VERSION) $(CONTROLLER) build/dist

deb: all ## build Debian packages of the daemon, the library and its headers
	$(Q)$(MAKE) --no-print-directory deb-files

rpm: all ## build RPM packages for this system, with rpmbuild
	$(Q)$(MAKE) --no-print-directory rpm-files

image: $(IMAGE_PROGRAMS) ## build container images for `docker load`; needs no Docker
	$(Q)$(MAKE) --no-print-directory image-files

wheel: $(STATIC) ## build a Python wheel with the static programs and a pytest fixture
	$(Q)$(MAKE) --no-print-directory wheel-files

wheel-files:
	@mkdir -p $(PACKAGES)
	$(Q)conf/packages/components.py licenses $(BUILD)/static >$(PACKAGES)/THIRD-PARTY-LICENSES
	$(Q)conf/packages/wheel.py $(BUILD)/static $(VERSION) $(PACKAGES)/THIRD-PARTY-LICENSES $(PACKAGES)

deb-files:
	@rm -rf $(PACKAGES)/tree
	$(Q)$(MAKE) -s install-files install-controller DESTDIR=$(PACKAGES)/tree PREFIX=/usr LIBDIR=/usr/lib/$(or $(TRIPLET),$$(dpkg-architecture -q DEB_HOST_MULTIARCH))
	$(Q)conf/packages/deb.sh $(PACKAGES)/tree $(VERSION) $(PACKAGES)

rpm-files:
	@rm -rf $(PACKAGES)/tree
	$(Q)$(MAKE) -s install-files install-controller DESTDIR=$(PACKAGES)/tree PREFIX=/usr LIBDIR=$$(rpm --eval %_libdir)
	$(Q)rpmbuild -bb --quiet --define "_topdir $(abspath $(PACKAGES))/rpm" --define "_rpmdir $(abspath $(PACKAGES))" \
	    --define "tree $(abspath $(PACKAGES))/tree" --define "number $(VERSION)" $(if $(HAS_JARS),--with controller) conf/packages/penstock.spec
	@ls $(PACKAGES)/*/*-$(VERSION)-*.rpm

image-files:
	@mkdir -p $(PACKAGES)
	$(Q)conf/packages/image.py $(BUILD)/image $(VERSION) $(PACKAGES)/penstock-image.tar $(if $(HAS_JARS),$(CONTROLLER)/libs)
	@echo $(PACKAGES)/penstock-image.tar
