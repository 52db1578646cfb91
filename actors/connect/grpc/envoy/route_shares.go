package envoy

import (
	"cmp"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// applyShares limits a virtual host's routes to their shares of the requests. Envoy compares all of them with the same random number.
func applyShares(routes []*routev3.Route, h proxy.VirtualHost) {
	if len(h.Shares) == 0 {
		return
	}
	for i, r := range h.Chain.Nodes[h.Chain.StartNode].Routes {
		share, shared := h.Shares[r]
		if !shared {
			continue
		}
		if share < proxy.WholeShare {
			routes[i].Match.RuntimeFraction = &corev3.RuntimeFractionalPercent{
				DefaultValue: &typev3.FractionalPercent{Numerator: number(share).GetValue(), Denominator: typev3.FractionalPercent_MILLION},
			}
		}
		// That number also picks the split, modulo the sum of the weights. The choices are independent if the sum is coprime to a million.
		if splits := routes[i].GetRoute().GetWeightedClusters().GetClusters(); len(splits) > 0 {
			largest := slices.MaxFunc(splits, func(a, b *routev3.WeightedCluster_ClusterWeight) int {
				return cmp.Compare(a.GetWeight().GetValue(), b.GetWeight().GetValue())
			})
			largest.Weight = number(largest.GetWeight().GetValue() + 1)
		}
	}
}
