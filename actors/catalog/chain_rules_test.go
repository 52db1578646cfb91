package catalog

import (
	"encoding/base64"
	"math"
	"os"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

// TestReplayWithInvalidChains replays the logs that Consul and an earlier release wrote for the same requests. Each line of a file
// holds the server's response, a description, and the entry from its Raft log.
func TestReplayWithInvalidChains(t *testing.T) {
	const consul, release = "consul-1.16.4", "release-0.4.0"
	read := func(writer string) (lines [][]string) {
		text, err := os.ReadFile("testdata/chains/" + writer + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			lines = append(lines, strings.Split(line, "\t"))
		}
		return lines
	}
	for _, tt := range []struct {
		writer, decidesLike string
		upgradeIndex        uint64
	}{
		{consul, consul, 1},
		{release, release, 1},
		{consul, release, math.MaxUint64}, // the earlier release was Consul's follower
	} {
		l, fsm, want := &consulLog{t: t}, NewFSM(), read(tt.decidesLike)
		fsm.SetUpgradeIndex(tt.upgradeIndex)
		l.metadata(wire.MetadataIntentionFormat, wire.IntentionsInConfigEntries)
		fsm.Apply(l.entries[0].log)
		for i, fields := range read(tt.writer) {
			data, err := base64.StdEncoding.DecodeString(fields[2])
			if err != nil {
				t.Fatal(err)
			}
			index := l.addData(fields[1], data)
			result := fsm.Apply(l.entries[len(l.entries)-1].log)
			if changed, _ := fsm.View().AllConfigEntries(nil); (changed == index) != (want[i][0] == "accepted") {
				t.Errorf("%s %s %s, but the replay of %s's log returns %v", tt.decidesLike, want[i][0], fields[1], tt.writer, result)
			}
		}
	}
}
