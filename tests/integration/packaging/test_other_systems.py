"""The static programs and the image, with other files around them than this machine's. tests/platforms/other-systems does that for a release."""
import sys
from pathlib import Path

from tests.harness import chroot
from tests.harness.images import Image, make
from tests.harness.other_systems import Services, System, check_all, check_key_store, isolate_network, like_alpine, like_fedora
from tests.harness.penstock import BUILD, run

STATIC = Path(BUILD, "static")
WITH_DES = "des-certificate.p12", "des-key.p12", "des.pem"


def the_static_programs_load_no_plug_in():
    check_all(like_fedora().install(STATIC), services, is_static=True)


def the_static_programs_need_no_library():
    check_all(like_alpine().install(STATIC), services, is_static=True)


def a_missing_cipher_is_not_taken_for_a_wrong_password():
    system = like_alpine().install(STATIC).connect(services)
    for name in WITH_DES:
        done = check_key_store(system, name)
        assert done.returncode != 0 and "pbeWithMD5AndDES-CBC, which is not available here: convert it with" in done.stderr, done


def the_image_has_its_cas_and_ciphers():
    make()
    system = System(Path(Image("latest").folder))
    check_all(system, services)
    for name in WITH_DES:
        done = check_key_store(system, name)
        assert done.returncode == 0, done


missing = chroot.why_unavailable()
if missing or not all(Path(BUILD, folder, "penstock").exists() for folder in ("static", "image")):
    print(missing or "no static programs or programs for images in this configuration")
    sys.exit(77)
isolate_network()
services = Services()
run(the_static_programs_load_no_plug_in, the_static_programs_need_no_library, a_missing_cipher_is_not_taken_for_a_wrong_password,
    the_image_has_its_cas_and_ciphers)
