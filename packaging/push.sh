#!/usr/bin/env bash
# push.sh REPOSITORY:TAG ARCHIVE…: pushes the image archives of several platforms as one multi-platform image, and prints
# REPOSITORY@DIGEST. The same archives always give the same digest. It needs jq and skopeo, and uses the credentials of
# `docker login` or `skopeo login`.
set -euo pipefail
if [ $# -lt 2 ] || [[ ${1##*/} != *:* ]]; then
    echo "usage: packaging/push.sh REPOSITORY:TAG ARCHIVE…" >&2
    exit 2
fi
image=$1
shift
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

for archive; do
    tar -C "$work" -xf "$archive"
    cat "$work/index.json" >>"$work/platforms"
done
type=application/vnd.oci.image.index.v1+json
jq -cs --arg type $type '
    [.[].manifests[] | del(.annotations)]
    | if length == (unique_by(.platform) | length) then {schemaVersion: 2, mediaType: $type, manifests: sort_by(.platform)}
      else "cannot push the image: two archives have the same platform; pass one version of one variant\n" | halt_error(1) end
' "$work/platforms" >"$work/index"
digest=$(sha256sum "$work/index" | cut -d' ' -f1) size=$(stat -c %s "$work/index")
mv "$work/index" "$work/blobs/sha256/$digest"
cat >"$work/index.json" <<END
{"schemaVersion": 2, "manifests": [{"mediaType": "$type", "digest": "sha256:$digest", "size": $size}]}
END
skopeo copy --all --preserve-digests --retry-times 3 "oci:$work" "docker://$image" >&2
echo "${image%:*}@sha256:$digest"
