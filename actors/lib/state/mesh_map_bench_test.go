package state

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// BenchmarkMeshMap builds the map of a mesh whose services have five instances and two upstreams each.
func BenchmarkMeshMap(b *testing.B) {
	for _, services := range []int{200, 2000} {
		b.Run(fmt.Sprint(services), func(b *testing.B) {
			s := NewStore()
			index := uint64(0)
			do := func(change func(*Tx) error) {
				index++
				if err := s.Update(index, time.Time{}, change); err != nil {
					b.Fatal(err)
				}
			}
			do(func(tx *Tx) error {
				for n := range 50 {
					if err := tx.EnsureRegistration(&wire.RegisterRequest{Node: fmt.Sprint("n", n), Address: "10.0.0.1"}); err != nil {
						return err
					}
				}
				for i := range services {
					name := fmt.Sprint("s", i)
					proxy := wire.ConnectProxyConfig{DestinationServiceName: name, DestinationServiceID: name}
					for _, to := range []int{i + 1, i * 2} {
						proxy.Upstreams = append(proxy.Upstreams, wire.Upstream{DestinationName: fmt.Sprint("s", to%services), LocalBindPort: 9000})
					}
					for n := range 5 {
						node := fmt.Sprint("n", (i+n)%50)
						if err := tx.EnsureService(node, &wire.NodeService{ID: name, Service: name}); err != nil {
							return err
						}
						if err := tx.EnsureService(node, &wire.NodeService{Kind: wire.ServiceKindConnectProxy, ID: name + "-proxy", Service: name + "-proxy", Proxy: proxy}); err != nil {
							return err
						}
						if err := tx.EnsureCheck(&wire.HealthCheck{Node: node, CheckID: name, ServiceID: name, Status: api.HealthPassing}); err != nil {
							return err
						}
					}
				}
				return nil
			})
			for b.Loop() {
				if _, _, found, _ := s.View().MeshMap(nil, "dc1", ""); len(found) != services {
					b.Fatal(len(found))
				}
			}
		})
	}
}
