#!/bin/sh
# Builds an image in the sandbox. usage: BUILDAH FOLDER TIME [BASE...] -- [OPTION...]
set -eu
buildah=$1 folder=$2 time=$3
shift 3
# This is root of a user namespace already, so buildah need not make one.
export _CONTAINERS_USERNS_CONFIGURED=done _CONTAINERS_ROOTLESS_UID=0
echo '{"default": [{"type": "insecureAcceptAnything"}]}' >/tmp/policy.json
run() {
    command=$1
    shift
    "$buildah" --root /tmp/storage --runroot /tmp/run --storage-driver vfs "$command" --signature-policy /tmp/policy.json "$@"
}
number=0
while [ "$1" != -- ]; do
    id=$(run pull --quiet "dir:/build/tools/$number")
    set -- "$@" --build-context "$1=container-image://$id"
    shift
    number=$((number + 1))
done
shift
# The network of "the host" is the sandbox's, which has only the proxy.
run build --pull-never --isolation chroot --network host --identity-label=false --format docker --timestamp "$time" \
    --file /build/tools/Containerfile --tag docker-archive:/build/out/image.tar "$@" "./$folder"
