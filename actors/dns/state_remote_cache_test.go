package dns

import (
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

// TestEmptyAnswersAreNotCached allows only names that exist because longer names end in them.
func TestEmptyAnswersAreNotCached(t *testing.T) {
	web, empty := lookup{kind: kindService, name: "web", datacenter: "dc2"}, remoteResult{catalog: &remoteAnswer{}}
	if cachedSize(web, remoteResult{catalog: &remoteAnswer{foundInstances: wire.CheckServiceNodes{{}}}}) == 0 {
		t.Error("an answer with an instance is not stored")
	}
	for key, want := range map[lookup]bool{web: false, {kind: kindEmpty}: true, {kind: kindService, name: "_tcp"}: true} {
		if stored := cachedSize(key, empty) > 0; stored != want {
			t.Errorf("an empty answer for %+v: stored = %t", key, stored)
		}
	}
}
