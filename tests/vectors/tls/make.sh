#!/bin/sh
# Regenerates the stores in this folder with the JDK's keytool and OpenSSL. Every run creates new keys.
# The password of every store is "store-secret". Other passwords are given where they are used.
set -eu
cd "$(dirname "$0")"
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
rm -f ./*.jks ./*.jceks ./*.p12 ./*.pem

# Runs keytool, and shows its output only if it fails.
tool() {
    keytool -J-Duser.language=en "$@" >"$work/said" 2>&1 || { cat "$work/said"; exit 1; }
}
secret="-storepass store-secret"
for name in ec rsa; do
    kind=$([ $name = ec ] && echo EC || echo RSA)
    curve=$([ $name = ec ] && echo "-groupname secp256r1" || echo "-keysize 2048")
    # shellcheck disable=SC2086
    tool -genkeypair -keyalg $kind $curve -alias ca -dname "CN=$kind CA,O=Example" -ext bc:c=ca:true -validity 36500 \
        -storetype PKCS12 -keystore "$work/$name-ca.p12" $secret
    # shellcheck disable=SC2086
    tool -exportcert -rfc -alias ca -keystore "$work/$name-ca.p12" $secret -file "$work/$name-ca.pem"
    # shellcheck disable=SC2086
    tool -genkeypair -keyalg $kind $curve -alias broker -dname "CN=$kind broker,O=Example" -validity 36500 \
        -storetype JKS -keystore "$work/$name.jks" $secret -keypass key-secret
    # shellcheck disable=SC2086
    tool -certreq -alias broker -keystore "$work/$name.jks" $secret -keypass key-secret -file "$work/request"
    # shellcheck disable=SC2086
    tool -gencert -alias ca -keystore "$work/$name-ca.p12" $secret -infile "$work/request" -outfile "$work/signed" \
        -ext san=dns:a.example,ip:127.0.0.1 -validity 36500
    for part in "ca $work/$name-ca.pem" "broker $work/signed"; do
        # shellcheck disable=SC2086
        tool -importcert -noprompt -alias ${part% *} -file "${part#* }" -keystore "$work/$name.jks" $secret -keypass key-secret
    done
done

# key stores: JKS with a separate key password; PKCS12 in keytool's current format and in its format before 2021
cp "$work/ec.jks" ec-key.jks
cp "$work/rsa.jks" rsa-key.jks
p12="-srckeystore $work/ec.jks -srcstorepass store-secret -srckeypass key-secret -srcalias broker -deststoretype PKCS12
     -deststorepass store-secret -destkeypass store-secret"
# shellcheck disable=SC2086
tool -importkeystore $p12 -destkeystore ec-key.p12
# shellcheck disable=SC2086
tool -J-Dkeystore.pkcs12.legacy -importkeystore $p12 -destkeystore ec-key-old.p12

# JCEKS with two keys; PKCS12 with a separate key password, which keytool cannot write
for name in ec rsa; do
    # shellcheck disable=SC2086
    tool -importkeystore -srckeystore $name-key.jks -srcstorepass store-secret -srckeypass key-secret -srcalias broker \
        -destalias $name -deststoretype JCEKS -deststorepass store-secret -destkeypass key-secret -destkeystore two-keys.jceks
done
java KeyPassword.java

# trust stores
for type in JKS PKCS12; do
    for name in ec rsa; do
        # shellcheck disable=SC2086
        tool -importcert -noprompt -alias $name -file "$work/$name-ca.pem" -storetype $type $secret \
            -keystore "trust.$([ $type = JKS ] && echo jks || echo p12)"
    done
done
# Java finds no trusted certificate in this store
openssl pkcs12 -export -nokeys -in "$work/ec-ca.pem" -passout pass:store-secret -out trust-openssl.p12

# PEM: the forms in which OpenSSL writes keys; encrypted ones have the password key-secret
openssl pkcs12 -in ec-key.p12 -passin pass:store-secret -nodes -out ec-key.pem # has bag attributes between the PEM blocks; the key may be first or last
openssl pkey -in ec-key.pem -out "$work/ec-pkcs8.pem"
openssl ec -in ec-key.pem -out ec-sec1.pem 2>/dev/null
openssl pkcs12 -in "$work/rsa-ca.p12" -passin pass:store-secret -nodes -nocerts -out "$work/rsa.pem"
openssl rsa -in "$work/rsa.pem" -traditional -out rsa-pkcs1.pem 2>/dev/null
openssl rsa -in "$work/rsa.pem" -traditional -aes128 -passout pass:key-secret -out rsa-pkcs1-encrypted.pem 2>/dev/null
openssl pkcs8 -topk8 -in "$work/ec-pkcs8.pem" -passout pass:key-secret -out ec-pkcs8-encrypted.pem
openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES -in "$work/ec-pkcs8.pem" -passout pass:key-secret -out ec-pkcs8-encrypted-old.pem
openssl pkcs8 -topk8 -v1 PBE-MD5-DES -provider legacy -provider default -in "$work/ec-pkcs8.pem" -passout pass:key-secret \
    -out ec-pkcs8-encrypted-des.pem
cp "$work/rsa-ca.pem" rsa-ca.pem
chmod 644 ./*.pem ./*.p12 ./*.jks ./*.jceks
