package raft

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages"
)

func TestPeersJSON(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		all := newCluster(t, func(c *Config) {
			overPipes(c)
			c.DataDir = t.TempDir()
		})
		leader, followers := leaderOf(t, all...)
		leader.leads()
		leader.mustPut("x", "y")
		index, err := do(leader, &messages.ConfirmLeader{})
		if err != nil {
			t.Fatal(err)
		}
		survivor := followers[0]
		if err := survivor.status.Load().AwaitApplied(t.Context(), index.Index); err != nil {
			t.Fatal(err)
		}
		for _, s := range all {
			s.stop()
		}
		leader.cfg.Pool.Publish(&messages.PoolView{})
		dir := filepath.Join(survivor.cfg.DataDir, "raft")
		if _, err := os.Stat(filepath.Join(dir, "peers.info")); err != nil {
			t.Errorf("peers.info: %v", err)
		}
		path := filepath.Join(dir, "peers.json")
		if err := os.WriteFile(path, []byte(`[{"id": "x", "address": "10.0.0.1:8300"}]`), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := survivor.startError(); !strings.Contains(got, "is not in the new peer set; correct it as described in "+dir) {
			t.Errorf("a peers.json without this server: %q", got)
		}
		peers := fmt.Sprintf(`[{"id": %q, "address": %q, "non_voter": false}]`, survivor.cfg.NodeID, survivor.cfg.Advertise)
		if err := os.WriteFile(path, []byte(peers), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, start := range []string{"first start", "second start"} {
			survivor.start().leads()
			if got := survivor.words.get(); !slices.Equal(got, []string{"x", "y"}) {
				t.Errorf("%s: the state is %v", start, got)
			}
			if conf, err := do(survivor, &messages.GetRaftConfiguration{}); err != nil || len(conf.Servers) != 1 {
				t.Errorf("%s: the peer set is %+v, %v", start, conf, err)
			}
			if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s: peers.json is still there: %v", start, err)
			}
			survivor.stop()
		}
		if applied, err := filepath.Glob(path + ".applied-*"); err != nil || len(applied) != 1 {
			t.Errorf("the file is kept as %q, %v", applied, err)
		} else if data, err := os.ReadFile(applied[0]); err != nil || string(data) != peers {
			t.Errorf("it has %s, %v", data, err)
		}
	})
}

// TestPeersJSONOfAddresses uses Consul's format from before raft protocol 3.
func TestPeersJSONOfAddresses(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		all := newCluster(t, func(c *Config) {
			overPipes(c)
			c.DataDir = t.TempDir()
		})
		leader, _ := leaderOf(t, all...)
		leader.leads()
		leader.mustPut("x", "y")
		for _, s := range all {
			s.stop()
		}
		leader.cfg.Pool.Publish(&messages.PoolView{})
		peers := fmt.Sprintf("[%q]", leader.cfg.Advertise)
		if err := os.WriteFile(filepath.Join(leader.cfg.DataDir, "raft", "peers.json"), []byte(peers), 0o600); err != nil {
			t.Fatal(err)
		}
		leader.start().leads()
		if got := leader.words.get(); !slices.Equal(got, []string{"x", "y"}) {
			t.Errorf("the state is %v", got)
		}
		if conf, err := do(leader, &messages.GetRaftConfiguration{}); err != nil || len(conf.Servers) != 1 || conf.Servers[0].ID != leader.cfg.NodeID {
			t.Errorf("the peer set is %+v, %v", conf, err)
		}
	})
}

func TestParsePeers(t *testing.T) {
	identify := func(address string) (string, bool) { return "id-" + address, address != "10.0.0.9:8300" }
	tests := []struct{ name, data, want string }{
		{"ids", `[{"id": "a", "address": "10.0.0.1:8300"}, {"id": "b", "address": "10.0.0.2:8300", "non_voter": true}]`, "a 10.0.0.1:8300 Voter, b 10.0.0.2:8300 Nonvoter"},
		{"addresses", `["10.0.0.1:8300", "10.0.0.2:8300"]`, "id-10.0.0.1:8300 10.0.0.1:8300 Voter, id-10.0.0.2:8300 10.0.0.2:8300 Voter"},
		{"unknown_address", `["10.0.0.1:8300", "10.0.0.9:8300"]`, `entry 2: the log has no server at "10.0.0.9:8300", so its ID must be specified`},
		{"empty_file", ``, "the file is not a JSON list: unexpected end of JSON input"},
		{"an_object", `{"id": "a"}`, "the file is not a JSON list: found a JSON object"},
		{"empty_list", `[]`, "the file lists no servers"},
		{"number", `[7]`, "entry 1: expected an address or an object with id, address and non_voter"},
		{"no_id", `[{"address": "10.0.0.1:8300"}]`, "entry 1: missing id"},
		{"latin1", "[{\"id\": \"\xfc\", \"address\": \"10.0.0.1:8300\"}]", "the file is not UTF-8"},
		{"no_port", `[{"id": "a", "address": "10.0.0.1"}]`, "entry 1: the address is not host:port: address 10.0.0.1: missing port in address"},
		{"id_twice", `[{"id": "a", "address": "10.0.0.1:8300"}, {"id": "a", "address": "10.0.0.2:8300"}]`, `entries 1 and 2 have the same ID "a"`},
		{"address_twice", `[{"id": "a", "address": "10.0.0.1:8300"}, {"id": "b", "address": "10.0.0.1:8300"}]`, `entries 1 and 2 have the same address "10.0.0.1:8300"`},
		{"no_voter", `[{"id": "a", "address": "10.0.0.1:8300", "non_voter": true}]`, "the file lists no voters"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			conf, err := parsePeers([]byte(tt.data), identify)
			var got []string
			for _, s := range conf.Servers {
				got = append(got, fmt.Sprintf("%s %s %s", s.ID, s.Address, s.Suffrage))
			}
			if text := strings.Join(got, ", "); err != nil && err.Error() != tt.want || err == nil && text != tt.want {
				t.Errorf("parsePeers = %s, %v; want %s", text, err, tt.want)
			}
		})
	}
}

// FuzzPeers parses random data as peers.json. If it is accepted, every server has an ID
// and an address, and at least one is a voter.
func FuzzPeers(f *testing.F) {
	f.Add([]byte(`["127.0.0.1:8300"]`))
	f.Add([]byte(`[{"id":"a","address":"127.0.0.1:8300","non_voter":false},{"id":"b","address":"[::1]:1","non_voter":true}]`))
	f.Fuzz(func(t *testing.T, data []byte) {
		conf, err := parsePeers(data, func(address string) (string, bool) { return "of " + address, len(address)%2 == 0 })
		if err != nil {
			return
		}
		voters := 0
		for _, s := range conf.Servers {
			if s.ID == "" || s.Address == "" {
				t.Errorf("%s has %+v", data, s)
			}
			if s.Suffrage == raft.Voter {
				voters++
			}
		}
		if voters == 0 {
			t.Errorf("%s was accepted without a voter", data)
		}
	})
}
