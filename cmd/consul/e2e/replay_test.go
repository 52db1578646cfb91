package e2e

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// manyNodes is the number of nodes in the catalog when the server is killed. With so many, the
// server needs some time to replay its log.
const manyNodes = 2000

// TestReplay kills a server that has a long log, restarts it, and requests the newest node from the
// beginning. While the server replays its log, it may answer with an error, but not that the node
// does not exist.
func TestReplay(t *testing.T) {
	t.Parallel()
	a := agenttest.StartServer(t, agenttest.Options{Name: "replay", Args: []string{"-log-level", "warn"}})
	registerNodes(t, a, manyNodes)
	newest := fmt.Sprintf("n%d", manyNodes-1)
	a.Kill()

	var asking sync.WaitGroup
	client := a.HTTPClient()
	for protocol, request := range map[string]func() (result, string){
		"DNS":  func() (result, string) { return queryDNS(a, newest) },
		"HTTP": func() (result, string) { return readStale(client, a, newest) },
	} {
		asking.Go(func() {
			for end := time.Now().Add(agenttest.Patience); time.Now().Before(end); {
				switch r, answer := request(); r {
				case resultFound:
					return
				case resultNotFound:
					t.Errorf("%s answers that %s does not exist: %s", protocol, newest, answer)
					return
				}
			}
			t.Errorf("%s does not return %s after the restart", protocol, newest)
		})
	}
	a.Restart()
	asking.Wait()
}

// result is the result of a request for a node.
type result int

const (
	resultFailed result = iota // no answer, or an error
	resultFound
	resultNotFound
)

func queryDNS(a *agenttest.Agent, node string) (result, string) {
	m, err := dns.Exchange(new(dns.Msg).SetQuestion(node+".node.consul.", dns.TypeA), a.DNSAddr)
	switch {
	case err != nil, m.Rcode == dns.RcodeServerFailure:
		return resultFailed, ""
	case !m.Response: // our own query: while the agent is not running, the system may give its port to our socket
		return resultFailed, ""
	case len(m.Answer) > 0:
		return resultFound, ""
	default:
		return resultNotFound, m.String()
	}
}

func readStale(client *http.Client, a *agenttest.Agent, node string) (result, string) {
	resp, err := client.Get("http://" + a.HTTPAddr + "/v1/catalog/node/" + node + "?stale")
	if err != nil {
		return resultFailed, ""
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	switch {
	case err != nil, resp.StatusCode >= http.StatusInternalServerError:
		return resultFailed, ""
	case strings.Contains(string(text), `"`+node+`"`):
		return resultFound, ""
	default:
		return resultNotFound, fmt.Sprint(resp.Status, " ", string(text))
	}
}

// registerNodes registers a number of nodes in the catalog, with several clients.
func registerNodes(t *testing.T, a *agenttest.Agent, nodes int) {
	t.Helper()
	const clients = 16
	var all sync.WaitGroup
	for c := range clients {
		all.Go(func() {
			catalog := a.Client().Catalog()
			for i := c; i < nodes; i += clients {
				node := &api.CatalogRegistration{Node: fmt.Sprintf("n%d", i), Address: fmt.Sprintf("10.9.%d.%d", i/250, 1+i%250)}
				if _, err := catalog.Register(node, nil); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	if t.Failed() {
		t.FailNow()
	}
}
