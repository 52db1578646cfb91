package traffic

import (
	"cmp"
	"hash/fnv"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// Cookie is set on a client so that its later requests reach the same instance.
type Cookie struct {
	Name, Value, Path string
	Age               time.Duration // 0: a session cookie
}

// Hash returns a request's hash for ring_hash and maglev, or 0 if no hash policy applies. It also returns the affinity cookies
// that the client lacks and must be given; fresh generates their values.
func Hash(lb *api.LoadBalancer, r *Request, source string, fresh func() string) (hash uint64, missing []Cookie) {
	if lb == nil || lb.Policy != "ring_hash" && lb.Policy != "maglev" {
		return 0, nil
	}
	for _, p := range lb.HashPolicies {
		value, found := hashed(p, r, source)
		if c := p.CookieConfig; !found && p.Field == "cookie" && c != nil && (c.Session || c.TTL > 0) {
			value, found = fresh(), true
			missing = append(missing, Cookie{p.FieldValue, value, c.Path, c.TTL})
		}
		if !found {
			continue
		}
		hash = addHash(hash, value)
		if p.Terminal {
			break
		}
	}
	return hash, missing
}

// ConnectionHash is Hash for a TCP connection from a source address.
func ConnectionHash(lb *api.LoadBalancer, source string) uint64 {
	if source == "" || !proxy.HashesSource(lb) {
		return 0
	}
	return addHash(0, source)
}

// addHash combines a hash with a value. The result is not 0, and depends on the order of the values.
func addHash(hash uint64, value string) uint64 {
	f := fnv.New64a()
	_, _ = f.Write([]byte(value))
	return cmp.Or(mix((hash<<1|hash>>63)^f.Sum64()), 1)
}

// hashed returns the value that a policy hashes. found is false if the request lacks it.
func hashed(p api.HashPolicy, r *Request, source string) (value string, found bool) {
	if p.SourceIP {
		return source, source != ""
	}
	var values []string
	switch p.Field {
	case "header":
		if values = r.Header.Values(p.FieldValue); len(values) > 0 {
			return strings.Join(values, ","), true
		}
	case "query_parameter":
		values = r.Query[p.FieldValue]
	case "cookie":
		values = r.Cookies(p.FieldValue)
	}
	if len(values) == 0 {
		return "", false
	}
	return values[0], true
}
