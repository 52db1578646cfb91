package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// config holds the routing parts of /config_dump.
type config struct {
	listeners []dynamicListener
	clusters  map[string]cluster
	routes    map[string]routes
}

type dynamicListener struct {
	Name   string
	Active struct {
		Listener listener
	} `json:"active_state"`
	Warming *struct{} `json:"warming_state"`
	Error   struct {
		Details string
	} `json:"error_state"`
}

type listener struct {
	Chains   []filterChain `json:"filter_chains"`
	Metadata metadata
}

type filterChain struct {
	Match struct {
		Ranges []struct {
			Address string `json:"address_prefix"`
			Length  int    `json:"prefix_len"`
		} `json:"prefix_ranges"`
	} `json:"filter_chain_match"`
	Filters []struct {
		Config filter `json:"typed_config"`
	}
	Metadata metadata
}

// filter holds the fields of a TCP proxy or an HTTP connection manager.
type filter struct {
	destination
	Routes *routes `json:"route_config"`
	RDS    *struct {
		Name string `json:"route_config_name"`
	}
}

// destination is a cluster, or several with weights.
type destination struct {
	Cluster  string
	Weighted struct {
		Clusters []struct{ Name string }
	} `json:"weighted_clusters"`
}

type routes struct {
	Name  string
	Hosts []struct {
		Routes []struct {
			Route    destination
			Metadata metadata
		}
	} `json:"virtual_hosts"`
}

type cluster struct {
	Name string
	Type struct {
		Config struct {
			Clusters []string // of an aggregate cluster
		} `json:"typed_config"`
	} `json:"cluster_type"`
}

// add adds the clusters of a destination.
func (d destination) add(to map[string]bool) {
	if d.Cluster != "" {
		to[d.Cluster] = true
	}
	for _, c := range d.Weighted.Clusters {
		to[c.Name] = true
	}
}

func (r *routes) add(to map[string]bool) {
	for _, host := range r.Hosts {
		for _, route := range host.Routes {
			route.Route.add(to)
		}
	}
}

// config reads the configuration of Envoy.
func (e *Envoy) config(ctx context.Context) (*config, error) {
	var dump struct{ Configs []json.RawMessage }
	if err := e.get(ctx, "/config_dump", nil, &dump); err != nil {
		return nil, err
	}
	c := &config{clusters: map[string]cluster{}, routes: map[string]routes{}}
	for _, raw := range dump.Configs {
		var part struct {
			Listeners []dynamicListener `json:"dynamic_listeners"`
			Clusters  []struct {
				Cluster cluster
			} `json:"dynamic_active_clusters"`
			Routes []struct {
				Config routes `json:"route_config"`
			} `json:"dynamic_route_configs"`
		}
		_ = json.Unmarshal(raw, &part) // decoding continues after a type mismatch, which other filters cause
		c.listeners = append(c.listeners, part.Listeners...)
		for _, found := range part.Clusters {
			c.clusters[found.Cluster.Name] = found.Cluster
		}
		for _, found := range part.Routes {
			c.routes[found.Config.Name] = found.Config
		}
	}
	return c, nil
}

// Upstreams lists the upstreams in Envoy's configuration.
type Upstreams struct {
	IDs []string // explicit upstreams, as -upstream-envoy-id takes them
	IPs []IP     // a transparent proxy's upstreams
}

// IP holds a service's addresses and the clusters behind them.
type IP struct {
	Addresses, Clusters []string
	HTTP                bool
}

// outbound is the listener of transparent proxies.
const outbound = "outbound_listener"

// Upstreams lists the upstreams in Envoy's configuration.
func (e *Envoy) Upstreams(ctx context.Context) (*Upstreams, error) {
	c, err := e.config(ctx)
	if err != nil {
		return nil, err
	}
	all := &Upstreams{IDs: []string{}, IPs: []IP{}}
	for _, l := range c.listeners {
		switch id := l.id(); {
		case id == "public_listener", id == "inbound_listener", strings.HasPrefix(id, "exposed_path_"):
		case id != outbound:
			all.IDs = append(all.IDs, id)
		default:
			for _, chain := range l.Active.Listener.Chains {
				if addresses := chain.addresses(); len(addresses) > 0 {
					route := c.routeOf(&chain)
					all.IPs = append(all.IPs, IP{addresses, slices.Sorted(maps.Keys(route.clusters)), route.http})
				}
			}
		}
	}
	slices.Sort(all.IDs)
	slices.SortFunc(all.IPs, func(a, b IP) int { return slices.Compare(a.Addresses, b.Addresses) })
	return all, nil
}

// id returns the name of a listener without its address.
func (l *dynamicListener) id() string {
	const query = "prepared_query:"
	name, isQuery := strings.CutPrefix(l.Name, query)
	id, _, _ := strings.Cut(name, ":")
	if isQuery {
		return query + id
	}
	return id
}

// isShared reports whether this is an HTTP listener of a gateway. It is named after its protocol, and its routes lead to many upstreams.
func (l *dynamicListener) isShared() bool {
	return slices.Contains([]string{"http", "http2", "grpc"}, l.id())
}

func (f *filterChain) addresses() (list []string) {
	for _, r := range f.Match.Ranges {
		list = append(list, r.Address)
	}
	return list
}

// matches reports whether a filter chain matches a destination address.
func (f *filterChain) matches(ip netip.Addr) bool {
	for _, r := range f.Match.Ranges {
		address, err := netip.ParseAddr(r.Address)
		if err != nil {
			continue
		}
		length := cmp.Or(r.Length, address.BitLen())
		if prefix, err := address.Prefix(length); err == nil && prefix.Contains(ip) {
			return true
		}
	}
	return false
}

// chainRoute describes where a filter chain sends traffic.
type chainRoute struct {
	clusters map[string]bool
	route    string // the RDS name, or ""
	found    bool   // Envoy has that route configuration
	http     bool
}

// routeOf returns where a filter chain sends traffic.
func (c *config) routeOf(chain *filterChain) chainRoute {
	w := chainRoute{clusters: map[string]bool{}}
	for _, f := range chain.Filters {
		f.Config.add(w.clusters)
		if f.Config.Routes != nil {
			w.http = true
			f.Config.Routes.add(w.clusters)
		}
		if f.Config.RDS != nil {
			w.http, w.route = true, f.Config.RDS.Name
			r, found := c.routes[w.route]
			r.add(w.clusters)
			w.found = found
		}
	}
	return w
}
