package rpc

import (
	"io"
	"net"
	"regexp"
	"slices"
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
)

// Requests and answers as Consul's encoder writes them. Clients before 0.6 send no token in the
// header.
const (
	handshake         = "\x83\xa7Command\xa9handshake\xa3Seq\x01\xa5Token\xa0" + "\x81\xa7Version\x01"
	handshakeBefore06 = "\x82\xa7Command\xa9handshake\xa3Seq\x01" + "\x81\xa7Version\x01"
	handshakeOK       = "\x82\xa5Error\xa0\xa3Seq\x01"
	ok2               = "\x82\xa5Error\xa0\xa3Seq\x02"

	lanMembers = "\x81\xa7Members\x91\x8b\xa4Addr\xc4\x04\x7f\x00\x00\x01\xabDelegateCur\x04\xabDelegateMax\x05\xabDelegateMin\x02" +
		"\xa4Name\xa1n\xa4Port\xcd\x20\x6d\xabProtocolCur\x02\xabProtocolMax\x05\xabProtocolMin\x01\xa6Status\xa5alive" +
		"\xa4Tags\x81\xa4role\xa6consul"
	wanMembers = "\x81\xa7Members\x91\x8b\xa4Addr\xc0\xabDelegateCur\x00\xabDelegateMax\x00\xabDelegateMin\x00" +
		"\xa4Name\xa5n.dc1\xa4Port\x00\xabProtocolCur\x00\xabProtocolMax\x00\xabProtocolMin\x00\xa6Status\xa0" +
		"\xa4Tags\xc0"
	keys = "\x83\xa4Info\x92" +
		"\x84\xaaDatacenter\xa3dc1\xa5Error\xacnobody there\xa8NumNodes\x00\xa4Pool\xa3WAN" +
		"\x84\xaaDatacenter\xa3dc1\xa5Error\xa0\xa8NumNodes\x02\xa4Pool\xa3LAN" +
		"\xa4Keys\x92" +
		"\x84\xa5Count\x00\xaaDatacenter\xa3dc1\xa3Key\xa1k\xa4Pool\xa3WAN" +
		"\x84\xa5Count\x02\xaaDatacenter\xa3dc1\xa3Key\xa1k\xa4Pool\xa3LAN" +
		"\xa8Messages\xc0"
)

// answerAddress matches the address of the field box in a printed message, which differs each time.
var answerAddress = regexp.MustCompile(`box:0x[0-9a-f]+`)

// header returns a request header with an empty token.
func header(cmd string, seq byte) string {
	return "\x83\xa7Command" + string([]byte{0xa0 + byte(len(cmd))}) + cmd + "\xa3Seq" + string([]byte{seq}) + "\xa5Token\xa0"
}

// TestCommandsOnTheWire compares the bytes of each answer with those of Consul 0.7.5.
func TestCommandsOnTheWire(t *testing.T) {
	tests := []struct {
		name  string
		tweak func(*Config)
		send  string
		want  string
		lan   []string // the messages to the LAN pool
		wan   []string // the messages to the WAN pool
	}{
		{name: "handshake", send: handshake, want: handshakeOK},
		{name: "handshake_before_0.6", send: handshakeBefore06, want: handshakeOK},
		{name: "handshake_twice", send: handshake + handshake, want: handshakeOK + "\x82\xa5Error\xbbHandshake already performed\xa3Seq\x01"},
		{
			name: "handshake_of_another_version_may_be_tried_again",
			send: header("handshake", 1) + "\x81\xa7Version\x02" + handshake,
			want: "\x82\xa5Error\xb7Unsupported RPC version\xa3Seq\x01" + handshakeOK,
		},
		{
			name: "no_handshake_ends_the_connection",
			send: header("members-lan", 9) + handshake,
			want: "\x82\xa5Error\xb2Handshake required\xa3Seq\x09",
		},
		{
			name: "unknown_command_ends_the_connection",
			send: handshake + header("event", 2) + handshake,
			want: handshakeOK + "\x82\xa5Error\xb3Unsupported command\xa3Seq\x02",
		},
		{name: "members_lan", send: handshake + header("members-lan", 2), want: handshakeOK + ok2 + lanMembers},
		{name: "members_wan", send: handshake + header("members-wan", 2), want: handshakeOK + ok2 + wanMembers},
		{
			name:  "members_wan_of_a_client",
			tweak: func(c *Config) { c.WANView = nil },
			send:  handshake + header("members-wan", 2), want: handshakeOK + ok2 + "\x81\xa7Members\x90",
		},
		{
			name: "long_seq_is_echoed",
			send: handshake + "\x83\xa7Command\xabmembers-lan\xa3Seq\xcf\xff\xff\xff\xff\xff\xff\xff\xff\xa5Token\xa0",
			want: handshakeOK + "\x82\xa5Error\xa0\xa3Seq\xcf\xff\xff\xff\xff\xff\xff\xff\xff" + lanMembers,
		},
		{
			name: "join", send: handshake + header("join", 2) + "\x82\xa8Existing\x91\xa1a\xa3WAN\xc2",
			want: handshakeOK + ok2 + "\x81\xa3Num\x02",
			lan:  []string{"JoinPool{Asked:{box:B} Addresses:[a] Replay:false Automatic:false}"},
		},
		{
			name: "join_wan_fails_with_a_body", send: handshake + header("join", 2) + "\x82\xa8Existing\x91\xa1a\xa3WAN\xc3",
			want: handshakeOK + "\x82\xa5Error\xacnobody there\xa3Seq\x02" + "\x81\xa3Num\x00",
			wan:  []string{"JoinPool{Asked:{box:B} Addresses:[a] Replay:false Automatic:false}"},
		},
		{
			name:  "join_wan_of_a_client",
			tweak: func(c *Config) { c.Server = false },
			send:  handshake + header("join", 2) + "\x82\xa8Existing\x91\xa1a\xa3WAN\xc3",
			want:  handshakeOK + "\x82\xa5Error\xd9\x24Must be a server to join WAN cluster\xa3Seq\x02" + "\x81\xa3Num\x00",
		},
		{
			name: "force_leave", send: handshake + header("force-leave", 2) + "\x81\xa4Node\xa1x", want: handshakeOK + ok2,
			lan: []string{"ForceLeave{Asked:{box:B} Node:x Prune:false Token: NodeID:}"},
		},
		{
			name: "force_leave_of_a_server", send: handshake + header("force-leave", 2) + "\x82\xa4Node\xa1n\xa5Prune\xc3", want: handshakeOK + ok2,
			lan: []string{"ForceLeave{Asked:{box:B} Node:n Prune:true Token: NodeID:}"},
			wan: []string{"ForceLeave{Asked:{box:B} Node:n.dc1 Prune:true Token: NodeID:}"},
		},
		{name: "stats", send: handshake + header("stats", 2), want: handshakeOK + ok2 + "\x81\xa5agent\x81\xa6checks\xa10"},
		{name: "reload", send: handshake + header("reload", 2), want: handshakeOK + ok2},
		{
			name: "use_key", send: handshake + header("use-key", 2) + "\x82\xa3Key\xa1k\xabRelayFactor\x03", want: handshakeOK + ok2 + keys,
			lan: []string{"ChangeKeyring{Asked:{box:B} Verb:use Key:k RelayFactor:3}"},
			wan: []string{"ChangeKeyring{Asked:{box:B} Verb:use Key:k RelayFactor:3}"},
		},
		{
			name: "list_keys", send: handshake + header("list-keys", 2) + "\x82\xa3Key\xa0\xabRelayFactor\x01" + header("stop", 3) + "\x81\xa4Stop\x01",
			want: handshakeOK + ok2 + keys + "\x82\xa5Error\xa0\xa3Seq\x03",
			lan:  []string{"ChangeKeyring{Asked:{box:B} Verb:list Key: RelayFactor:1}"},
			wan:  []string{"ChangeKeyring{Asked:{box:B} Verb:list Key: RelayFactor:1}"},
		},
		{
			name: "list_keys_before_0.7.4_with_another_command_behind", send: handshake + header("list-keys", 2) + header("stop", 3) + "\x81\xa4Stop\x01",
			want: handshakeOK + ok2 + keys + "\x82\xa5Error\xa0\xa3Seq\x03",
			lan:  []string{"ChangeKeyring{Asked:{box:B} Verb:list Key: RelayFactor:0}"},
			wan:  []string{"ChangeKeyring{Asked:{box:B} Verb:list Key: RelayFactor:0}"},
		},
		{
			name: "monitor_with_unknown_level", send: handshake + header("monitor", 2) + "\x81\xa8LogLevel\xa4loud",
			want: handshakeOK + "\x82\xa5Error\xb7Unknown log level: LOUD\xa3Seq\x02",
		},
		{name: "stop_without_monitor", send: handshake + header("stop", 2) + "\x81\xa4Stop\x32", want: handshakeOK + ok2},
		{
			name: "reload_report", send: handshake + header("reload-report", 2),
			want: handshakeOK + ok2 + "\x83\xa7Applied\x91\xa9log_level\xacNeedsRestart\xc0\xa9Unchanged\x03",
		},
		{
			name: "actors", send: handshake + header("actors", 2),
			want: handshakeOK + ok2 + "\x81\xa6Actors\x91\x88\xa7Handled\x00\xabLastFailure\xa0\xadLastFailureAt\x00\xacMailboxDepth\x00" +
				"\xa4Name\xa4raft\xa8Restarts\x00\xa5Since\x00\xa5State\xa7running",
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := newFixture(t, tt.tweak)
			actortest.AwaitReady(t, s.parent)
			c := s.connect(t)
			if _, err := io.WriteString(c, tt.send); err != nil {
				t.Fatal(err)
			}
			if err := c.Conn.(*net.TCPConn).CloseWrite(); err != nil {
				t.Fatal(err)
			}
			got, err := io.ReadAll(c)
			if err != nil || string(got) != tt.want {
				t.Errorf("got  %q, %v\nwant %q", got, err, tt.want)
			}
			wantMessages(t, "LAN", s.lan, tt.lan)
			wantMessages(t, "WAN", s.wan, tt.wan)
		})
	}
}

// wantMessages compares the messages that a pool has received.
func wantMessages(t *testing.T, pool string, probe *actortest.Probe, want []string) {
	t.Helper()
	got := probe.Await(t, len(want))
	for i, g := range got {
		got[i] = answerAddress.ReplaceAllString(g, "box:B")
	}
	if !slices.Equal(got, want) {
		t.Errorf("the %s pool has received %q, want %q", pool, got, want)
	}
}
