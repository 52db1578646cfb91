package envoy

import (
	"cmp"
	"errors"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// Escape hatches let users supply an upstream's listener or cluster as Envoy JSON. They apply only if no router, splitter or
// resolver changes the upstream's discovery chain.

// raw is a parsed escape hatch.
type raw struct {
	encoded
	name string
	eds  bool // the cluster gets its endpoints through EDS
}

var errDecided = errors.New("the override has no effect, because a router, splitter or resolver applies to the upstream")

// rawOf parses one of an upstream's escape hatches, or returns nil. finish completes the message; identities is part of the cache key.
func rawOf[M proto.Message](c *draft, u *upstream, key, text string, m M, identities []string, finish func(M) raw) *raw {
	type inputs struct {
		filterInputs
		key, identities string
	}
	r := cached(c, inputs{c.inputsOf(u), key, strings.Join(identities, " ")}, func() *raw {
		if u.Chain != nil && !u.Chain.Default {
			return &raw{encoded: encoded{err: errDecided}}
		}
		if err := envoytype.Read(text, m); err != nil {
			return &raw{encoded: encoded{err: err}}
		}
		r := finish(m)
		r.encoded = encode(m, nil)
		return &r
	})
	c.warn("upstream "+u.ID+": "+key, r.err)
	if r.err != nil {
		return nil
	}
	return r
}

// rawCluster adds an upstream's custom cluster, with mesh TLS, and reports whether there is one. Its name may differ from the
// default cluster's.
func (c *draft) rawCluster(u *upstream, t *proxy.Target, sni string, identities ...string) bool {
	if u.own.Cluster == "" {
		return false
	}
	socket := func() *corev3.TransportSocket { return c.toMesh(sni, identities...) }
	if t != nil && t.Peer != nil {
		c.trustPeer(t.Peer)
		identities, socket = append(t.Offer().Identities, t.Offer().SNI), func() *corev3.TransportSocket { return c.toPeer(t) }
	}
	r := rawOf(c, u, "envoy_cluster_json", u.own.Cluster, new(clusterv3.Cluster), identities, func(cluster *clusterv3.Cluster) raw {
		cluster.Name = cmp.Or(cluster.GetName(), u.cluster)
		cluster.TransportSocket = socket()
		return raw{name: cluster.GetName(), eds: cluster.GetType() == clusterv3.Cluster_EDS}
	})
	if r == nil {
		return false
	}
	u.cluster = r.name
	c.put(Cluster, r.name, r.encoded)
	if r.eds {
		c.endpoints(r.name, t, false)
	}
	return true
}

// rawListener adds an upstream's custom listener, and reports whether there is one.
func (c *draft) rawListener(u *upstream, name string) bool {
	if u.own.Listener == "" {
		return false
	}
	r := rawOf(c, u, "envoy_listener_json", u.own.Listener, new(listenerv3.Listener), nil, func(l *listenerv3.Listener) raw {
		l.Name = cmp.Or(l.GetName(), name)
		return raw{name: l.GetName()}
	})
	if r == nil {
		return false
	}
	c.put(Listener, r.name, r.encoded)
	return true
}
