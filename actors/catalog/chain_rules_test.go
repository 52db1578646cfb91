package catalog

import (
	"encoding/base64"
	"os"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

// TestReplayWithInvalidChains replays the logs that Consul and an earlier release wrote for the same requests. Each line of a file
// holds the server's response, a description, and the entry from its Raft log.
func TestReplayWithInvalidChains(t *testing.T) {
	for _, writer := range []string{"consul-1.16.4", "release-0.4.0"} {
		text, err := os.ReadFile("testdata/chains/" + writer + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		l, fsm := &consulLog{t: t}, NewFSM()
		l.metadata(wire.MetadataIntentionFormat, wire.IntentionsInConfigEntries)
		fsm.Apply(l.entries[0].log)
		for line := range strings.Lines(string(text)) {
			fields := strings.Split(line, "\t")
			data, err := base64.StdEncoding.DecodeString(fields[2])
			if err != nil {
				t.Fatal(err)
			}
			index := l.addData(fields[1], data)
			result := fsm.Apply(l.entries[len(l.entries)-1].log)
			if changed, _ := fsm.View().AllConfigEntries(nil); (changed == index) != (fields[0] == "accepted") {
				t.Errorf("%s %s %s, but the replay returns %v", writer, fields[0], fields[1], result)
			}
		}
	}
}
