# `make rpm` defines `tree` (the output of make install-files) and `number`.  The scriptlets use no macros, because
# not every rpmbuild has systemd's macros, and the steps that follow %install on Fedora fail with Debian's.
%bcond_with controller
%global debug_package %{nil}
%global _build_id_links none
%global __os_install_post %{nil}

Name: penstock
Version: %{number}
Release: 1%{?dist}
Summary: Message log broker that speaks Apache Kafka's protocol
License: Apache-2.0 AND MIT AND BSD-3-Clause
# The programs load these libraries at run time, for S3 and Kerberos.
Requires: libcurl.so.4()(64bit), libgssapi_krb5.so.2()(64bit), ca-certificates
Requires(post): systemd
Requires(preun): systemd
Requires(postun): systemd

%description
Penstock keeps messages in logs on disk and serves them to Kafka's clients and
tools, which work unchanged. It is one process without a JVM.

%package libs
Summary: Client library for Penstock and Apache Kafka
Suggests: libgssapi_krb5.so.2()(64bit)

%description libs
libpenstock produces to and consumes from Penstock, Apache Kafka and everything
that speaks Kafka's protocol.

%package devel
Summary: Development files for libpenstock
Requires: %{name}-libs%{?_isa} = %{version}-%{release}

%description devel
Header, manual, and the library for static linking.

%if %{with controller}
%package controller
Summary: Apache Kafka's KRaft controller, for a cluster of Penstock nodes
License: Apache-2.0 AND MIT AND BSD-2-Clause AND BSD-3-Clause
BuildArch: noarch
Requires: %{name} = %{version}-%{release}
Requires: (jre-17-headless or jre-21-headless or jre-25-headless)

%description controller
The nodes of a Penstock cluster agree on their metadata through Apache Kafka's
KRaft controller, which penstockd runs as a child process. A single node does
not need this package.
%endif

%install
cp -a %{tree}/. %{buildroot}
find %{buildroot} -type f -perm -100 -exec strip --strip-unneeded {} +
find %{buildroot} -name '*.a' -exec strip --strip-debug {} +
find %{buildroot}/usr/share/man -type f -exec gzip -9n {} +

# As usual on RPM systems, the service is not enabled automatically.
%post
systemd-sysusers penstock.conf
# At each upgrade, rpm resets the folder, and the settings file unless the administrator has edited it.
access=$(stat -c %%a:%%u:%%g /etc/penstock/penstock.properties)
if [ "$1" = 1 ] || [ "$access" = 640:0:0 ]; then
    sh /usr/share/penstock/protect-settings.sh /etc/penstock /etc/penstock/penstock.properties
else
    sh /usr/share/penstock/protect-settings.sh /etc/penstock
fi
# On Fedora, sbin is a link to bin, so a packaged link would conflict with the daemon itself.
[ /usr/sbin -ef /usr/bin ] || ln -sf ../bin/penstockd /usr/sbin/penstockd
[ ! -d /run/systemd/system ] || systemctl daemon-reload

%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
    systemctl disable --now penstock.service || :
fi

%postun
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    [ "$1" = 0 ] || systemctl try-restart penstock.service || :
fi

%post libs -p /sbin/ldconfig
%postun libs -p /sbin/ldconfig

%files
%license /usr/share/doc/penstock/LICENSE
%license /usr/share/doc/penstock/THIRD-PARTY-LICENSES
%doc /usr/share/doc/penstock/README.md
%doc /usr/share/doc/penstock/broker
%doc /usr/share/doc/penstock/client
%doc /usr/share/doc/penstock/conf
%doc /usr/share/doc/penstock/penstock.properties
%dir /etc/penstock
%attr(640,root,root) %config(noreplace) /etc/penstock/penstock.properties
/usr/bin/penstock
/usr/bin/penstockd
%ghost %verify(not mode) /usr/sbin/penstockd
/usr/lib/systemd/system/penstock.service
/usr/lib/systemd/system/penstock-pause.service
/usr/lib/sysusers.d/penstock.conf
%dir /usr/share/penstock
/usr/share/penstock/grafana
/usr/share/penstock/prometheus
/usr/share/penstock/protect-settings.sh
/usr/share/bash-completion/completions/penstock*
/usr/share/zsh/site-functions/_penstock
/usr/share/man/man1/penstock.1*
/usr/share/man/man8/penstockd.8*

%files libs
%license /usr/share/doc/penstock/LICENSE
%{_libdir}/libpenstock.so.0

%files devel
/usr/include/penstock
%{_libdir}/libpenstock.a
%{_libdir}/libpenstock.so
%{_libdir}/pkgconfig/penstock.pc
%{_libdir}/cmake/Penstock
/usr/share/man/man3/libpenstock.3*

%if %{with controller}
%post controller
[ ! -d /run/systemd/system ] || systemctl daemon-reload

%postun controller
[ ! -d /run/systemd/system ] || systemctl daemon-reload

%files controller
%dir /usr/share/penstock/controller
%license /usr/share/penstock/controller/LICENSES
/usr/share/penstock/controller/jars.txt
/usr/share/penstock/controller/libs
/usr/lib/systemd/system/penstock.service.d
%endif
