package autopilot

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

func TestSecureClusterHasOnlyEnrolledServers(t *testing.T) {
	type records = []*wire.SystemMetadataRequest
	enrolled := func(name, id string, server bool) *wire.SystemMetadataRequest {
		return enroll.Nodes.Put(name, &enroll.Node{Name: name, NodeID: id, Identity: "current", Server: server})
	}
	removed := func(name, id, identity string) *wire.SystemMetadataRequest {
		return enroll.Removed.Put(identity, &enroll.Node{Name: name, NodeID: id, Identity: identity, Server: true})
	}
	adopted := enroll.Clusters.Put("", &enroll.Cluster{Adopted: true})
	for name, tt := range map[string]struct {
		peers   string
		records records
		votes   bool // x, in the end
		errors  int
	}{
		"enrolled":              {"a b", records{enrolled("x", "xx", true)}, true, 0},
		"unknown":               {"a b", nil, false, 1},
		"client":                {"a b", records{enrolled("x", "xx", false)}, false, 1},
		"different_id":          {"a b", records{enrolled("x", "yy", true)}, false, 1},
		"different_name":        {"a b", records{enrolled("y", "xx", true)}, false, 1},
		"adopted":               {"a b", records{adopted}, true, 0},
		"adopted_client":        {"a b", records{adopted, enrolled("x", "xx", false)}, false, 1},
		"adopted_removed":       {"a b", records{adopted, removed("x", "xx", "old")}, false, 0},
		"unenrolled_peer":       {"a b x", nil, true, 0},
		"removed_peer":          {"a b x", records{removed("x", "xx", "old")}, false, 0},
		"removed_not_purged":    {"a b x-", records{enrolled("x", "xx", true), removed("x", "xx", "current")}, false, 0},
		"removed_with_new_id":   {"a b x", records{removed("x", "yy", "old")}, false, 0},
		"removed_with_new_name": {"a b x", records{removed("y", "xx", "old")}, false, 0},
		"enrolled_again":        {"a b", records{removed("x", "xx", "old"), enrolled("x", "xx", true)}, true, 0},
		"removed_claims_an_id":  {"a b x", records{removed("x", "yy", "old"), enrolled("z", "xx", true)}, true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := state.NewStore()
				for i, r := range tt.records {
					if err := store.Update(uint64(i+1), time.Now(), func(tx *state.Tx) error { return tx.SystemMetadataApply(r) }); err != nil {
						t.Fatal(err)
					}
				}
				s := newSecureHarness(t, tt.peers, live("abx"), store)
				s.lead()
				advance(2 * readdDelay)
				want := peers("a b")
				if tt.votes {
					want = peers("a b x")
				}
				logged := s.logged("no server has enrolled")
				s.set(func() {
					if !slices.Equal(s.peers, want) || logged != tt.errors {
						t.Errorf("peers %v and %d errors, want %v and %d", s.peers, logged, want, tt.errors)
					}
				})
			})
		})
	}
}
