#!/usr/bin/env bash
# image.sh default|minimal BIN ARCH FILE: writes an OCI image as a tar archive. The minimal image contains only the binary and the
# directories of Consul's image. The default image adds the files of base/unpack.sh. The binary also serves as Consul's
# docker-entrypoint.sh. `docker load` before version 25 reads manifest.json.
set -euo pipefail
kind=$1 bin=$2 arch=$3 file=$4
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
stable=(--format=gnu --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner)
blobs=blobs/sha256
mkdir -p "$work/image/$blobs"
tag=${VERSION//\~/-}
if [ "$kind" = minimal ]; then
    tag+=-minimal
else
    "$(dirname "$0")/base/unpack.sh" "$arch" "$work/root"
fi
cd "$work"

# blob FILE moves a file to the blobs of the image, and sets $digest and $size.
blob() {
    digest=$(sha256sum "$1" | cut -d' ' -f1) size=$(stat -c %s "$1")
    mv "$1" "image/$blobs/$digest"
}

mkdir -p root/bin root/usr/local/bin root/tmp root/var/tmp
cp "$bin" root/bin/consul
ln -s /bin/consul root/usr/local/bin/docker-entrypoint.sh
chmod -R u=rwX,go=rX,a-st root
chmod 1777 root/tmp root/var/tmp
tar "${stable[@]}" -C root -cf layer .
# The consul user writes through its group. If it owned the data directory, an agent started as root would switch to that user
# even if only root can read the mounted configuration.
mkdir -p consul/config consul/data
tar "${stable[@]}" --group=1000 --mode=ug=rwx,o=rx,a-s -rf layer ./consul
content=$(sha256sum layer | cut -d' ' -f1)
gzip -n layer
blob layer.gz
layer=$digest layer_size=$size

variant=
[ "$arch" = arm ] && variant='"variant": "v7", '
cat >config <<END
{"architecture": "$arch", $variant"os": "linux", "created": "$DATE",
 "config": {"Entrypoint": ["/bin/consul"], "Cmd": ["agent", "-dev", "-client", "0.0.0.0"],
  "Env": ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "CONSUL_CONTAINER=1"], "Volumes": {"/consul/data": {}}, "WorkingDir": "/consul",
  "ExposedPorts": {"8300/tcp": {}, "8301/tcp": {}, "8301/udp": {}, "8302/tcp": {}, "8302/udp": {}, "8500/tcp": {}, "8600/tcp": {}, "8600/udp": {}},
  "Labels": {"org.opencontainers.image.title": "actor-consul", "org.opencontainers.image.version": "$VERSION"}},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$content"]}}
END
blob config
config=$digest
cat >manifest <<END
{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json",
 "config": {"mediaType": "application/vnd.oci.image.config.v1+json", "digest": "sha256:$config", "size": $size},
 "layers": [{"mediaType": "application/vnd.oci.image.layer.v1.tar+gzip", "digest": "sha256:$layer", "size": $layer_size}]}
END
blob manifest

cat >image/index.json <<END
{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.index.v1+json", "manifests": [
 {"mediaType": "application/vnd.oci.image.manifest.v1+json", "digest": "sha256:$digest", "size": $size,
  "platform": {"architecture": "$arch", $variant"os": "linux"},
  "annotations": {"io.containerd.image.name": "docker.io/library/actor-consul:$tag", "org.opencontainers.image.ref.name": "$tag"}}]}
END
echo '{"imageLayoutVersion": "1.0.0"}' >image/oci-layout
echo "[{\"Config\": \"$blobs/$config\", \"RepoTags\": [\"actor-consul:$tag\"], \"Layers\": [\"$blobs/$layer\"]}]" >image/manifest.json
chmod -R u=rwX,go=rX image
tar "${stable[@]}" -C image -cf "$file" blobs index.json manifest.json oci-layout
