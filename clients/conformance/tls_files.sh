#!/usr/bin/env bash
# Makes the files for the clients' tests of certificates: tls_files.sh DIRECTORY.
#
# `old` and `new` have unrelated CAs. Each holds ca.pem, the node's node.pem and node.key, and
# cert.pem and key.pem for the user `app`. Each directory in `bad` is `new` with one fault, so a
# client that accepts it loses a node that uses `old`. Each directory in `weak` holds a ca.pem,
# and a node.pem and node.key that are valid but for a short key or a SHA-1 signature.
set -euo pipefail
cd "${1:?usage: tls_files.sh DIRECTORY}"
ec=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)

quietly() { "$@" 2>openssl.log || { cat openssl.log >&2; return 1; }; }

# sign CA-DIRECTORY NAME CERTIFICATE KEY DAYS
sign() {
    quietly openssl req "${ec[@]}" -subj "/CN=$2" -keyout "$4" -out request.pem
    quietly openssl x509 -req -in request.pem -CA "$1/ca.pem" -CAkey "$1/ca.key" -CAcreateserial \
        -days "$5" -extfile extensions -out "$3"
}

printf '%s\n' subjectAltName=IP:127.0.0.1 keyUsage=critical,digitalSignature \
    extendedKeyUsage=serverAuth,clientAuth subjectKeyIdentifier=hash authorityKeyIdentifier=keyid \
    >extensions
mkdir old new bad
for name in old new; do
    quietly openssl req -x509 "${ec[@]}" -subj "/CN=$name" -days 2 -keyout $name/ca.key \
        -out $name/ca.pem -addext keyUsage=critical,keyCertSign
    sign $name node $name/node.pem $name/node.key 2
    sign $name app $name/cert.pem $name/key.pem 2
done

for fault in missing-key empty-ca truncated-ca truncated-chain wrong-key wrong-key-type \
    encrypted-key expired-certificate expired-ca; do
    cp -r new bad/$fault
done
rm bad/missing-key/key.pem
: >bad/empty-ca/ca.pem
head -c 200 old/ca.pem >>bad/truncated-ca/ca.pem
head -c 200 new/ca.pem >>bad/truncated-chain/cert.pem
cp old/key.pem bad/wrong-key
quietly openssl genpkey -algorithm ed25519 -out bad/wrong-key-type/key.pem
quietly openssl pkcs8 -topk8 -passout pass:secret -in new/key.pem -out bad/encrypted-key/key.pem
sign new app bad/expired-certificate/{cert,key}.pem -1
quietly openssl x509 -in new/ca.pem -signkey new/ca.key -days -1 -out bad/expired-ca/ca.pem

# weak NAME CA-KEY NODE-KEY DIGEST
weak() {
    local at=weak/$1
    mkdir -p "$at"
    quietly openssl req -x509 -newkey "$2" -nodes -subj /CN=weak -days 2 -keyout "$at/ca.key" \
        -out "$at/ca.pem" -addext keyUsage=critical,keyCertSign
    quietly openssl req -newkey "$3" -nodes -subj /CN=node -keyout "$at/node.key" -out request.pem
    quietly openssl x509 -req -in request.pem -CA "$at/ca.pem" -CAkey "$at/ca.key" -CAcreateserial \
        "-$4" -days 2 -extfile extensions -out "$at/node.pem"
}

weak short-key rsa:2048 rsa:1024 sha256
weak short-ca-key rsa:1024 rsa:2048 sha256
weak sha1 rsa:2048 rsa:2048 sha1
