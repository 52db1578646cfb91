package archive

import (
	"archive/tar"
	"compress/gzip"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// Origin lists the names of the cluster that saved an archive, the longest-lived first: its datacenter and cluster ID, as in
// "dc1-3f9a61c07be2", and then its servers' node IDs. An archive from Consul has only the node IDs. Each name is safe in a file name.
type Origin []string

var originName = lazyregexp.New(`^[0-9A-Za-z_-]{1,128}$`)

// clusterPrefix precedes the cluster's name in the gzip comment, which Consul ignores.
const clusterPrefix = "cluster="

func clusterComment(cluster string) string {
	if !originName().MatchString(cluster) {
		return ""
	}
	return clusterPrefix + cluster
}

// ReadOrigin reads the beginning of an archive that a server has written. It does not verify the archive.
func ReadOrigin(r io.Reader) (Origin, error) {
	zip, err := gzip.NewReader(r)
	if err != nil {
		return nil, notZipped(err)
	}
	files := tar.NewReader(zip)
	first, err := files.Next()
	if err != nil {
		return nil, explain("the tar", err)
	}
	if first.Name != MetaFile {
		return nil, fmt.Errorf("%w: it does not begin with %s", ErrInvalid, MetaFile)
	}
	text, err := io.ReadAll(io.LimitReader(files, DefaultLimits().of(MetaFile)))
	if err != nil {
		return nil, explain(MetaFile, err)
	}
	meta, err := ParseMeta(text)
	if err != nil {
		return nil, err
	}
	var origin Origin
	if cluster, ok := strings.CutPrefix(zip.Comment, clusterPrefix); ok {
		origin = append(origin, cluster)
	}
	for _, s := range slices.Backward(meta.Configuration.Servers) { // the server that was added last is usually replaced last
		origin = append(origin, string(s.ID))
	}
	origin = slices.DeleteFunc(origin, func(name string) bool { return !originName().MatchString(name) })
	if len(origin) == 0 {
		return nil, fmt.Errorf("%w: %s has no server ID", ErrInvalid, MetaFile)
	}
	return origin, nil
}
