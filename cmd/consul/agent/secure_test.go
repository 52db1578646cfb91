package agent

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	hcli "github.com/hashicorp/cli"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

const (
	firstServer = "-server -bootstrap -secure"
	withCA      = ` -hcl=agent_ca{cert_file="ca",key_file="key"}`
	keyA, keyB  = "AAAAAAAAAAAAAAAAAAAAAA==", "mrWXjGGTjXkkfTtZIPrTqg=="
)

var westToken = (&enroll.Token{ID: "i", Secret: "s", Pin: "p", Servers: []string{"never dialed"}, Datacenter: "west", Domain: "consul."}).Encode()

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// inDataDir changes to a new directory with files, given as pairs of name and content.
func inDataDir(t *testing.T, files ...string) {
	t.Helper()
	t.Chdir(t.TempDir())
	for file := range slices.Chunk(files, 2) {
		must(t, os.MkdirAll(filepath.Dir(file[0]), 0o700))
		must(t, os.WriteFile(file[0], []byte(file[1]), 0o600))
	}
}

// interruptingUI sends INT when the agent announces a retry.
type interruptingUI struct {
	cli.UI
	stop chan os.Signal
}

func (u interruptingUI) Error(string) { u.stop <- os.Interrupt }

// prepare runs an agent's start in the current directory, up to the first actor.
func prepare(t *testing.T, line string) (*loaded, error) {
	t.Helper()
	set := flag.NewFlagSet("agent", flag.ContinueOnError)
	flags, s := config.Flags(set), &signals{stop: make(chan os.Signal, 1)}
	must(t, set.Parse(strings.Fields("-data-dir=. -bind=127.0.0.9 "+line)))
	in, err := load(flags, cli.NewConsole(interruptingUI{hcli.NewMockUi(), s.stop}), s, serviceManager{})
	if err == nil {
		in.files.close()
	}
	return in, err
}

func mustPrepare(t *testing.T, line string) *loaded {
	t.Helper()
	in, err := prepare(t, line)
	must(t, err)
	return in
}

// format1 returns the credentials of n2, one of three servers. Never regenerate the file: later versions must open it.
func format1(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("testdata/format1/" + enroll.CredentialsFile)
	must(t, err)
	return string(text)
}

func TestSecureStartErrors(t *testing.T) {
	t.Setenv("CREDENTIALS_DIRECTORY", ".")
	joined, raft := []string{enroll.CredentialsFile, format1(t)}, []string{"raft/raft.db", ""}
	for _, tt := range []struct {
		line, want string
		files      []string
	}{
		{"-secure", "needs a join token", nil},
		{"-secure -server -bootstrap-expect=3", "needs -bootstrap or a join token", nil},
		{firstServer + " -join-token-file=t", "interrupted", []string{"t", westToken}}, // only a new cluster's token lets it bootstrap
		{firstServer + withCA, "cannot use agent_ca", nil},
		{firstServer, "not a UUID", []string{managementTokenFile, "hush"}},
		{firstServer + " -encrypt=" + keyA, "adoption.md", raft},
		{firstServer + withCA, "adoption.md", raft},
		{firstServer + withCA, "invalid key", []string{"raft/raft.db", "", keyringFile, `["hush"]`}},
		{"-server -join-token-file=t", "Raft state cannot use a join token", raft},
		{"-join-token-file=t", "interrupted", nil},
		{"-join-token-file=t", "interrupted", []string{"t", "\r\n"}},
		{"-join-token-file=t", "not a join token", []string{"t", "hush"}},
		{"-join-token-file=t", "damaged", []string{"t", westToken[:40]}},
		{"-join-token-file=t -dc=east", `the join token is for "west"`, []string{"t", "\xef\xbb\xbf" + westToken + "\r\n"}},
		{"-join-token-file=$CREDENTIALS_DIRECTORY/t", "restart the unit", []string{"t", "\n"}},
		{"-server", "add -secure", joined},
		{"-secure", "add -server", joined},
		{"-secure -server", "was removed", []string{enroll.CredentialsFile, `{"Removed":true,` + joined[1][1:]}},
	} {
		inDataDir(t, tt.files...)
		if _, err := prepare(t, tt.line); err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: %v, want %q", tt.line, err, tt.want)
		}
	}
}

func TestPermanentNodeReportsEphemeralToken(t *testing.T) {
	saved := format1(t)
	for _, tt := range []struct {
		node, token time.Duration // FailedTTL
		warns       bool
	}{{0, time.Minute, true}, {0, 0, false}, {time.Minute, time.Minute, false}} {
		token, _ := enroll.NewToken(enroll.Token{Pin: "p", Datacenter: "dc1"}, credentialrpc.JoinToken{FailedTTL: tt.token})
		inDataDir(t, enroll.CredentialsFile, saved, "t", token.Encode())
		c, err := enroll.Load(".")
		must(t, err)
		c.Server, c.FailedTTL, c.SeenToken = false, tt.node, token.ID
		must(t, c.Save("."))
		warnings := mustPrepare(t, "-node=n2 -join-token-file=t").warnings
		if slices.ContainsFunc(warnings, func(w config.Warning) bool { return strings.Contains(w.Text, "stays permanent") }) != tt.warns {
			t.Errorf("%+v: the warnings are %v", tt, warnings)
		}
	}
}

func TestUnfinishedJoinKeepsOnlyItsSecret(t *testing.T) {
	inDataDir(t)
	first := enroll.New("a", false)
	must(t, first.Save("."))
	_, _ = prepare(t, "-join-token-file=missing -node=b -server")
	c, err := enroll.Load(".")
	must(t, err)
	if c.Node != "b" || !c.Server || c.Secret != first.Secret {
		t.Errorf("node %s, server %t, same secret %t", c.Node, c.Server, c.Secret == first.Secret)
	}
}

func TestFoundingCanBeRepeated(t *testing.T) {
	inDataDir(t)
	in := mustPrepare(t, firstServer+" -http-port=9500")
	token, c := in.secure.ManagementToken, in.secure.Credentials
	if info, err := os.Stat(managementTokenFile); err != nil || info.Mode().Perm()&0o077 != 0 {
		t.Errorf("the token file is %v, %v", info, err)
	}
	if text := nextSteps(in.rt); strings.Contains(text, token.Reveal()) || !strings.Contains(text, " CONSUL_HTTP_ADDR=http://127.0.0.1:9500\n") {
		t.Errorf("next steps:\n%s", text)
	}
	again := mustPrepare(t, firstServer+" -advertise=127.0.0.10").secure
	if again.ManagementToken != token || again.Credentials.CAKey != c.CAKey {
		t.Error("a repeated start has different secrets")
	}
	for _, host := range []string{"127.0.0.1", "127.0.0.9", "127.0.0.10", "::1", "localhost"} {
		must(t, again.Credentials.Leaf(time.Now()).VerifyHostname(host))
	}

	c.Version = "confirmed"
	must(t, c.Save("."))
	must(t, os.MkdirAll("raft/wal", 0o700))
	if mustPrepare(t, firstServer).secure.ManagementToken != "" {
		t.Error("a restart could revive a deleted management token")
	}
	must(t, os.RemoveAll("raft"))
	for _, flags := range []string{"-server -secure", firstServer, firstServer + " -retry-join=127.0.0.2"} {
		if _, err := prepare(t, flags); !strings.Contains(fmt.Sprint(err), "has lost its Raft state") {
			t.Errorf("%s without Raft state: %v", flags, err)
		}
	}
	mustPrepare(t, "-server -secure -retry-join=127.0.0.2")
}

func TestInitialSecrets(t *testing.T) {
	server, _, err := enroll.Init("west", "example.", 0, time.Now())
	must(t, err)
	inDataDir(t, "t", server.Encode())
	if _, err := prepare(t, "-server -join-token-file=t"); !strings.Contains(fmt.Sprint(err), "interrupted") {
		t.Errorf("without bootstrap_expect, the server must wait for a cluster: %v", err)
	}
	const line = "-server -join-token-file=t -bootstrap-expect=3"
	var c *enroll.Credentials
	for range 2 {
		in := mustPrepare(t, line)
		c = in.secure.Credentials
		if in.rt.BootstrapExpect != 3 || in.rt.Datacenter != "west" || c.CAKey != server.Initial.CAKey ||
			in.secure.ManagementToken.Reveal() != server.Initial.ManagementToken {
			t.Errorf("the server expects %d servers in %s, or has different secrets", in.rt.BootstrapExpect, in.rt.Datacenter)
		}
		must(t, os.RemoveAll("t"))
	}
	c.Version, c.Founding = "confirmed", nil
	must(t, c.Save("."))
	if in := mustPrepare(t, line); in.rt.BootstrapExpect != 0 || in.secure.ManagementToken != "" {
		t.Error("an enrolled server could create a second cluster")
	}
}

func TestFirstServerWaitsForTheNetwork(t *testing.T) {
	const late = " -retry-join=a..b" // fails without a DNS query
	const refused = " -bind=127.0.0.1 -advertise=127.0.0.9 -retry-join=127.0.0.9 -retry-join=127.0.0.1 -server-port=1"
	server, _, err := enroll.Init("dc1", "consul.", 0, time.Now())
	must(t, err)
	for line, waits := range map[string]bool{
		firstServer + late: true, firstServer + refused: false,
		"-server -join-token-file=t -bootstrap" + late: true, "-server -join-token-file=t -bootstrap-expect=3" + late: false,
	} {
		inDataDir(t, "t", server.Encode())
		if _, err := prepare(t, line); (err != nil) != waits || waits && !strings.Contains(err.Error(), "interrupted") {
			t.Errorf("%s: %v, want waiting = %v", line, err, waits)
		}
	}
}

func TestCorrectedInitialSecrets(t *testing.T) {
	wrong, _, errWrong := enroll.Init("dc1", "consul.", 0, time.Now())
	right, _, errRight := enroll.Init("dc1", "consul.", 0, time.Now())
	must(t, cmp.Or(errWrong, errRight))
	inDataDir(t, "wrong", wrong.Encode(), "right", right.Encode())
	const line = "-server -bootstrap-expect=3 -join-token-file="
	mustPrepare(t, line+"wrong")
	if _, err := prepare(t, line+"right"); !strings.Contains(fmt.Sprint(err), "empty the data directory") {
		t.Errorf("the server keeps its first secrets silently: %v", err)
	}
}

func TestEphemeralCopy(t *testing.T) {
	for _, tt := range []struct {
		failedTTL     time.Duration
		removed       bool
		lapsed, flags string
		isNew         bool
		reapAfter     time.Duration
	}{
		{time.Minute, false, "", "-node=b", true, 0}, {time.Minute, false, "", "-node=a", false, 65 * time.Second}, {0, false, "", "", false, 0},
		{time.Minute, true, "it was absent", "-node=a", true, 0}, {time.Minute, true, "", "-node=b", false, 0},
	} {
		inDataDir(t, "t", westToken)
		first := mustPrepare(t, firstServer+" -node=a")
		c := first.secure.Credentials
		c.Server, c.FailedTTL, c.Removed, c.Lapsed = false, tt.failedTTL, tt.removed, tt.lapsed
		must(t, c.Save("."))
		in, _ := prepare(t, "-join-token-file=t "+tt.flags)
		saved, err := enroll.Load(".")
		must(t, err)
		if (saved.Secret != c.Secret) != tt.isNew || (in.files.nodeID != first.files.nodeID) != tt.isNew {
			t.Errorf("%+v: node %s with ID %s", tt, saved.Node, in.files.nodeID)
		}
		if got := in.rt.LAN.AdvertiseReconnectTimeout; got != tt.reapAfter {
			t.Errorf("%+v: advertise_reconnect_timeout is %v", tt, got)
		}
	}
}

func TestAdoption(t *testing.T) {
	ca, err := agentca.New(agentca.Options{}, time.Now().Add(-time.Hour))
	must(t, err)
	for file, want := range map[string][]string{keyringFile: {keyB, keyA}, "unused": {keyA}} {
		inDataDir(t, "raft/raft.db", "", "ca", string(ca.Cert), "key", string(ca.Key), file, fmt.Sprintf("[%q,%q]", keyB, keyA))
		for range 2 {
			in := mustPrepare(t, "-server -secure -bootstrap-expect=3 -encrypt="+keyA+withCA)
			c := in.secure.Credentials
			if !c.Adopted || c.CAKey != string(ca.Key) || !slices.Equal(c.GossipKeys, want) || in.secure.ManagementToken != "" {
				t.Errorf("%s: adopted %t, gossip keys %q", file, c.Adopted, c.GossipKeys)
			}
			if string(in.files.uiSecret(in.rt, zap.NewNop())) == keyA {
				t.Error("the web interface uses a gossip key that will be retired")
			}
			must(t, os.RemoveAll("key"))
		}
	}
}

func TestCredentialsFormat1(t *testing.T) {
	c, err := enroll.Load("testdata/format1")
	must(t, err)
	for _, name := range strings.Fields("Node Datacenter Domain Server Secret Version Roots Chain CAKey GossipKeys AgentToken DNSToken Servers " +
		"Cert Key RenewAt SeenToken") {
		if reflect.ValueOf(*c).FieldByName(name).IsZero() {
			t.Errorf("%s was not read", name)
		}
	}
}

func TestRestartInGrownCluster(t *testing.T) {
	t.Setenv("CREDENTIALS_DIRECTORY", "")
	grown, err := enroll.Load("testdata/format1")
	must(t, err)
	inDataDir(t, "t", westToken)
	c := mustPrepare(t, firstServer+" -node=n1").secure.Credentials
	c.Version, c.Servers = grown.Version, grown.Servers
	must(t, c.Save("."))
	if got := fmt.Sprint(mustPrepare(t, "-server -join-token-file=t").warnings); !strings.Contains(got, "already belongs to a cluster") {
		t.Errorf("with another cluster's token: %s", got)
	}
	in := mustPrepare(t, firstServer+" -join-token-file=$CREDENTIALS_DIRECTORY/deleted")
	if in.rt.ElectsItself() || in.secure.ManagementToken != "" {
		t.Error("a server without Raft state would create a second cluster")
	}

	c.Servers = c.Servers[:1]
	c.Servers[0].Gossip = "new:8301"
	must(t, c.Save("."))
	r := &reloader{args: in.args, started: in.rt, latest: in.rt, log: &agentLog{Logger: zap.NewNop()}}
	settings, report, err := r.reload(t.Context())
	must(t, err)
	if cmp.Or(len(report.Applied), len(report.NeedsRestart), len(report.NoEffect)) != 0 {
		t.Errorf("a reload reports %+v", report)
	}
	join := settings.RetryJoin[messages.LAN]
	if found, err := join.Sources[0].Find(t.Context()); len(join.Addresses) > 0 || !slices.Equal(found, []string{"new:8301"}) {
		t.Errorf("the agent joins %q and %q: %v", join.Addresses, found, err)
	}
}
