package peering

import (
	"encoding/base64"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

const takenCluster = "aaaaaaaa-2222-3333-4444-555555555555"

// addPeer stores a third peer, which has the trust domain of takenCluster.
func (c *cluster) addPeer() {
	c.write(wire.PeeringWriteType, wire.PeeringWriteMessage.Entry(&wire.PeeringWrite{Peering: &wire.Peering{ID: takenCluster, Name: "north"}}))
	bundle := &wire.TrustBundle{PeerName: "north", TrustDomain: takenCluster + ".consul", RootPEMs: []string{"ROOT"}}
	c.write(wire.PeeringTrustBundleWriteType, wire.TrustBundleWriteMessage.Entry(&struct{ PeeringTrustBundle *wire.TrustBundle }{bundle}))
}

// claim replaces the cluster's CA with a new one for a cluster ID.
func (c *cluster) claim(clusterID string) {
	index, _, was := c.View().CARoots(nil)
	config := &wire.CAConfiguration{ClusterID: clusterID, RaftIndex: was.RaftIndex}
	root, _, err := connectca.New(config, time.Now())
	c.must(err)
	root.Active = true
	c.write(wire.ConnectCARequestType, &wire.CARequest{Op: wire.CASetRootsAndConfig, Index: index, Roots: []*wire.CARoot{root}, Config: config})
	if _, _, is := c.View().CARoots(nil); is.ClusterID != clusterID {
		c.Fatalf("%s still has the cluster ID %s", c.name, is.ClusterID)
	}
	synctest.Wait()
}

func TestEstablishRejectsTakenTrustDomain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.east.addPeer()
		w.west.claim(takenCluster)
		if err := w.east.establish(w.west.token()); err == nil || !strings.Contains(err.Error(), "belongs to another peer") {
			t.Errorf("establish: %v", err)
		}
	})
}

func TestUpdateRejectsTakenTrustDomain(t *testing.T) {
	for _, clusterID := range []string{takenCluster, "11111111-2222-3333-4444-000000000001"} {
		synctest.Test(t, func(t *testing.T) {
			w := peered(t)
			before := w.east.View().TrustBundle("west").TrustDomain
			w.east.addPeer()
			w.west.claim(clusterID)
			if after := w.east.View().TrustBundle("west").TrustDomain; after != before {
				t.Errorf("west has moved from the trust domain %s to %s", before, after)
			}
			const free = "bbbbbbbb-2222-3333-4444-555555555555"
			w.west.claim(free)
			if after := w.east.View().TrustBundle("west").TrustDomain; after != free+".consul" {
				t.Errorf("west has the trust domain %s after moving to a free one", after)
			}
		})
	}
}

// The test servers of Consul's SDK all have the same cluster ID, and its client's tests peer them.
func TestEstablishWithOwnClusterID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		_, _, own := w.east.View().CARoots(nil)
		w.west.claim(own.ClusterID)
		token, err := base64.StdEncoding.DecodeString(w.west.token())
		w.west.must(err)
		fromDC2 := strings.Replace(string(token), "server.dc1.peering.", "server.dc2.peering.", 1)
		if err := w.east.establish(base64.StdEncoding.EncodeToString([]byte(fromDC2))); err != nil {
			t.Fatalf("establish: %v", err)
		}
		synctest.Wait()
		if bundle := w.east.View().TrustBundle("west"); bundle != nil {
			t.Errorf("the peer's roots are trusted for this cluster's trust domain %s", bundle.TrustDomain)
		}
	})
}

func TestIntentionCheckWithSharedTrustDomain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWorld(t).east
		root, _, err := connectca.New(&wire.CAConfiguration{ClusterID: takenCluster}, time.Now())
		c.must(err)
		for i, peer := range []string{"north", "south"} {
			c.write(wire.PeeringWriteType, wire.PeeringWriteMessage.Entry(&wire.PeeringWrite{Peering: &wire.Peering{ID: strconv.Itoa(i) + takenCluster[1:], Name: peer}}))
			bundle := &wire.TrustBundle{PeerName: peer, TrustDomain: takenCluster + ".consul", RootPEMs: []string{root.RootCert}}
			c.write(wire.PeeringTrustBundleWriteType, wire.TrustBundleWriteMessage.Entry(&struct{ PeeringTrustBundle *wire.TrustBundle }{bundle}))
		}
		write := func(e wire.ConfigEntry) {
			c.write(wire.ConfigEntryRequestType, &wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: e})
		}
		write(&wire.ServiceIntentions{Kind: wire.IntentionKind, Name: "web", Sources: []*api.SourceIntention{
			{Name: "app", Peer: "north", Action: api.IntentionActionAllow, Precedence: 9}, {Name: "app", Peer: "south", Action: api.IntentionActionDeny, Precedence: 9},
		}})
		for allowed, consumers := range map[bool][]api.ServiceConsumer{true: {{Peer: "north"}}, false: {{Peer: "north"}, {Peer: "south"}}} {
			write(&api.ExportedServicesConfigEntry{Name: "default", Services: []api.ExportedService{{Name: "web", Consumers: consumers}}})
			var got wire.IntentionDecision
			args := &wire.IntentionQueryRequest{Check: &wire.IntentionPair{SourcePeer: "north", SourceName: "app", DestinationName: "web"}}
			c.must(dispatch.Read(t.Context(), c.leader().access, endpoint.IntentionCheck, args, &got))
			if got.Allowed != allowed || (got.TrustDomains == nil) != allowed {
				t.Errorf("exported to %v: %+v", consumers, got)
			}
		}
	})
}
