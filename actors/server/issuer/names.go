package issuer

import (
	"maps"
	"slices"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
)

// grantNames returns the names for a client agent's certificate. A server signs its own, so its names are only reserved.
func (w *worker) grantNames(cluster *enroll.Cluster, node *enroll.Node, requested []string) ([]string, error) {
	stored, err := enroll.ServerNames.Get(w.View(), "")
	if err != nil {
		return nil, err
	}
	if stored == nil {
		stored = &map[string][]string{}
	}
	if !node.Server {
		return cluster.Grant(node.Name, w.Own.Load().Domain, requested, *stored, w.Status.Load().Peers()), nil
	}
	current := maps.Clone(*stored)
	current[node.Name] = requested
	maps.DeleteFunc(current, func(name string, _ []string) bool {
		n, err := enroll.Nodes.Get(w.View(), name)
		return err == nil && (n == nil || !n.Server)
	})
	if maps.EqualFunc(current, *stored, slices.Equal) {
		return nil, nil
	}
	return nil, w.write(enroll.ServerNames.Put("", &current))
}
