package local

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/portclaim"
	"github.com/actor-consul/consul/messages/wire"
)

// TestCachedClaimOrder compares the cached order with a rebuilt one after random changes. Earlier orders must stay as they were.
func TestCachedClaimOrder(t *testing.T) {
	random, c := rand.New(rand.NewPCG(1, 0)), newClaims()
	var published, copies [][]portclaim.Claim
	for range 2000 {
		id := fmt.Sprint(random.IntN(8))
		var all []portclaim.Claim
		for _, role := range []portclaim.Role{portclaim.Advertises, portclaim.Forwards}[:random.IntN(3)] {
			all = append(all, portclaim.Claim{Use: portclaim.Use{Role: role, Port: 80}, ID: id, Service: fmt.Sprint(random.IntN(3)), FromConfig: random.IntN(2) == 0})
		}
		c.replace(id, all)
		got, rebuilt := c.order("80"), c.clone()
		if want := rebuilt.order("80"); !slices.Equal(got, want) {
			t.Fatalf("the order is %v, want %v", got, want)
		}
		published, copies = append(published, got), append(copies, slices.Clone(got))
	}
	if !slices.EqualFunc(published, copies, slices.Equal) {
		t.Error("a published order has changed")
	}
}

// TestManyClaimsAreSavedAfterAPause checks that a short order is saved immediately, and a long one after the pause.
func TestManyClaimsAreSavedAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, registered := newStage(t), 0
		savedAfter := func(n int) int {
			for ; registered < n; registered++ {
				name := fmt.Sprint("s", registered)
				must(t, s, &messages.RegisterService{Service: &wire.NodeService{
					Kind: wire.ServiceKindConnectProxy, ID: name, Service: name, Port: 21000 + registered,
					Proxy: wire.ConnectProxyConfig{DestinationServiceName: "of-" + name, LocalServicePort: 80},
				}})
				synctest.Wait()
			}
			synctest.Wait()
			p := s.shared.persister
			defer s.hangDisk()()
			return len(p.records[recordKey{kindClaim, "80"}].claims)
		}
		if got := savedAfter(manyClaims); got != manyClaims {
			t.Errorf("%d of %d claims are saved", got, manyClaims)
		}
		if got := savedAfter(2 * manyClaims); got != manyClaims+1 {
			t.Errorf("%d claims are saved during the pause", got)
		}
		time.Sleep(2 * manyClaims * claimPause)
		if got := savedAfter(0); got != 2*manyClaims {
			t.Errorf("%d claims are saved after the pause", got)
		}
	})
}

func TestFirstProxySeesEarlierClaims(t *testing.T) {
	s := newStateWith(t, web("w"))
	if got := s.view().Claims; got.Len() > 0 {
		t.Errorf("without a proxy, the view has the claims %v", got)
	}
	gateway := &wire.NodeService{Kind: wire.ServiceKindMeshGateway, ID: "g", Service: "g", Port: 8443}
	if err := s.do(&messages.RegisterService{Service: gateway}); err != nil {
		t.Fatal(err)
	}
	if got := s.view().Claims.Get("80"); len(got) != 1 || got[0].ID != "w" {
		t.Errorf("the claims to port 80 are %v", got)
	}
}
