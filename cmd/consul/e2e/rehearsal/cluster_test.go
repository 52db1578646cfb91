package rehearsal

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	_ "embed"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/command/snapshot/snapshottest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/migration"
)

func TestMain(m *testing.M) { agenttest.Main(m) }

const management = "5ec4e700-0000-4000-8000-000000000000"

// stateRequests creates objects of every kind, one request per line. $ID is the ID in the latest response that had one.
//
//go:embed testdata/state.requests
var stateRequests string

// options returns the options of a server with ACLs, a mesh and peering.
func options(name, binary string) agenttest.Options {
	return agenttest.Options{
		Name: name, Binary: binary, Token: management, Peering: true,
		Args: append(agenttest.ACLs(management, "agent"), "-hcl", "connect { enabled = true }"),
	}
}

// send sends a request with the management token, and returns the ID in the response.
func send(a *agenttest.Agent, method, path, body string) (id string, err error) {
	r, err := http.NewRequest(method, "http://"+a.HTTPAddr+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	r.Header.Set("X-Consul-Token", management)
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s %s %s: %d %s", method, path, body, response.StatusCode, text)
	}
	var created struct{ ID string }
	_ = json.Unmarshal(text, &created) // most responses have no ID
	return created.ID, err
}

// fill writes the state of stateRequests, and peers with a second cluster that exports a service.
func fill(t *testing.T, a *agenttest.Agent, binary string) {
	t.Helper()
	other := agenttest.StartServer(t, options("other", binary))
	agenttest.Peer(a, "source", other, "other")
	other.WriteConfig(t, &api.ExportedServicesConfigEntry{Name: "default", Services: []api.ExportedService{{Name: "far", Consumers: []api.ServiceConsumer{{Peer: "source"}}}}})
	_, err := send(other, "PUT", "/v1/catalog/register", `{"Node":"far","Address":"192.0.2.9","Service":{"Service":"far"}}`)
	agenttest.Check(t, err)
	a.Await("import a service", func() bool {
		found, _, err := a.Manager().Health().Service("far", "", false, &api.QueryOptions{Peer: "other"})
		return err == nil && len(found) == 1
	})
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	agenttest.Check(t, err)
	der, err := x509.MarshalPKIXPublicKey(key.Public())
	agenttest.Check(t, err)
	publicKey, lastID := strconv.Quote(string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))), ""
	for line := range strings.Lines(stateRequests) {
		line = strings.NewReplacer("$ID", lastID, "$TOKEN", management, "$KEY", publicKey).Replace(strings.TrimSpace(line))
		parts := append(strings.SplitN(line, " ", 3), "")
		id, err := send(a, parts[0], parts[1], parts[2])
		agenttest.Check(t, err)
		if id != "" {
			lastID = id
		}
	}
}

func fillKeys(t *testing.T, a *agenttest.Agent, n int) {
	t.Helper()
	var ops api.TxnOps
	for i := range n {
		ops = append(ops, &api.TxnOp{KV: &api.KVTxnOp{Verb: api.KVSet, Key: fmt.Sprintf("bulk/%d", i), Value: bytes.Repeat([]byte(strconv.Itoa(i)), 100)[:100]}})
		if len(ops) == 128 || i == n-1 {
			agenttest.Retry(t, "write keys", func() error { _, _, _, err := a.Manager().Txn().Txn(ops, nil); return err })
			ops = nil
		}
	}
}

// result is the outcome of the command.
type result struct {
	migration.Verdict
	status int
}

// lost returns the kind and field of each loss.
func (r result) lost() (names []string) {
	for _, l := range r.Losses {
		names = append(names, strings.TrimSpace(l.Kind+" "+l.Field))
	}
	slices.Sort(names)
	return names
}

// secrets matches the secrets and values in stateRequests, and any UUID, which may be a session's or a query's.
var (
	secrets   = regexp.MustCompile(`secret-value|c2VjcmV0LXZhbHVl|PRIVATE KEY|[0-9a-f]{8}-[0-9a-f]{4}-`)
	accessors = regexp.MustCompile(`aaaaaaaa-[-0-9]*`)
)

// consul runs this build, and checks that it prints no secret and leaves no file behind.
func consul(t *testing.T, args ...string) (stdout string, status int) {
	t.Helper()
	cmd, dir := exec.Command("consul", args...), t.TempDir()
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr, cmd.Dir = &out, &errs, dir
	cmd.Env = append(cmd.Environ(), "TMPDIR="+dir, "HOME="+dir, "CONSUL_HTTP_TOKEN="+management)
	if err := cmd.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Fatal(err)
	}
	if all := out.String() + errs.String(); secrets.MatchString(accessors.ReplaceAllString(all, "")) {
		t.Errorf("consul %v printed a secret:\n%s", args, all)
	}
	if left := snapshottest.Files(t, dir); left != "" {
		t.Errorf("consul %v left %s", args, left)
	}
	if errs.Len() > 0 {
		t.Logf("consul %v:\n%s", args, &errs)
	}
	return out.String(), cmd.ProcessState.ExitCode()
}

func rehearse(t *testing.T, args ...string) (r result) {
	t.Helper()
	var out string
	out, r.status = consul(t, append([]string{"operator", "migrate", "rehearse", "-format=json"}, args...)...)
	agenttest.Check(t, json.Unmarshal([]byte(out), &r.Verdict))
	return r
}

// expectNoLoss allows losses on new machines, because stateRequests registers a service on a server.
func expectNoLoss(t *testing.T, r result) {
	t.Helper()
	if r.status != 4*min(len(r.ServerBound), 1) || len(r.Losses)+len(r.Unchecked) > 0 {
		t.Errorf("exit %d, not checked: %q, broken: %q", r.status, r.Unchecked, r.Broken)
	}
	for _, l := range r.Losses {
		t.Error(l)
	}
}
