package mesh

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
	"github.com/actor-consul/consul/messages/telemetry"
)

const someTraffic = `{"Since": "2026-03-04T05:00:00Z", "Now": "2026-03-04T05:10:00Z", "Seconds": 60, "Pairs": [
	{"Caller": {"Name": "web"}, "Callee": {"Name": "api"}, "Source": "both", "Requests": 600, "Denied": 3, "P50": 1, "P95": 20, "P99": 300,
		"LastAllowed": "2026-03-04T05:09:00Z", "Subsets": [{"Name": "v2", "Requests": 60, "P50": 1, "P95": 2, "P99": 3}]},
	{"Caller": {"Name": "api"}, "Callee": {"Name": "db", "Datacenter": "dc2"}, "Source": "caller", "Connections": 30, "BytesSent": 1500, "BytesReceived": 2000000,
		"LastAllowed": "2026-03-04T05:08:00Z"},
	{"Caller": {"Name": "web"}, "Callee": {"Name": "tax"}, "Requests": 60, "Errors": 30, "FailingSince": "2026-03-04T05:08:30Z"},
	{"Caller": {"Name": "a\u001bb", "Peer": "east"}, "Callee": {"Name": "web"}},
	{"Caller": {"Name": "web"}, "Callee": {"Name": "old"}},
	{"Caller": {"Name": "old"}, "Callee": {"Name": "tax"}}
], "Coverage": [
	{"Service": "web", "Proxies": 1, "Reporting": 1}, {"Service": "api", "Proxies": 3, "Reporting": 2, "Silent": ["n1/api"]}, {"Service": "tax", "Proxies": 1, "Silent": ["n2/tax"]}
]}`

func TestTop(t *testing.T) {
	responses := map[string]string{"GET " + trafficPath: someTraffic}
	const want = `Traffic in the last 1m (data since 2026-03-04T05:00:00Z)

Caller            Callee    Rate          Errors  Denied  p50   p95    p99     Sent    Received  Failing for
web               tax       1 req/s       50%     0                                              1m30s
web               api       10 req/s      0%      3       1 ms  20 ms  300 ms
api               db (dc2)  0.5 conn/s    0%      0                            1.5 kB  2 MB
old               tax       not measured
peer:east/a\x1bb  web       not measured
web               old       no traffic

Not measured (1): tax
Partly measured (1): api (2 of 3 proxies)
`
	if status, out, errs, _ := clitest.Run(t, Commands, "connect top -once", responses); status != 0 || out != want {
		t.Errorf("status %d, stderr %q, got\n%s\nwant\n%s", status, errs, out, want)
	}
	_, out, _, requests := clitest.Run(t, Commands, "connect top -once -window=5m web", responses)
	if !strings.Contains(out, "   v2  ") || requests[0] != "GET /v1/connect/traffic?service=web&window=5m0s" {
		t.Errorf("for one service, requests %q and\n%s", requests, out)
	}
	for order, first := range map[string]string{"errors": "tax", "rate": "api", "denied": "api", "latency": "api", "bytes": "db", "name": "db"} {
		var got telemetry.Summary
		_, out, _, _ := clitest.Run(t, Commands, "connect top -format=json -sort="+order, responses)
		if err := json.Unmarshal([]byte(out), &got); err != nil || got.Pairs[0].Callee.Name != first {
			t.Errorf("-sort=%s does not begin with %s: %v\n%s", order, first, err, out)
		}
	}
}

func TestTopWithHiddenTraffic(t *testing.T) {
	responses := map[string]string{"GET " + trafficPath: `{"Hidden": {"search": {"Failing": true}, "web": {}}}`}
	_, out, _, _ := clitest.Run(t, Commands, "connect top -once", responses)
	if strings.Contains(out, "No traffic") || !strings.Contains(out, "this token cannot read: search (failing), web\n") {
		t.Errorf("got\n%s", out)
	}
}

func TestTrafficCommandErrors(t *testing.T) {
	for _, tt := range []struct{ line, response, want string }{
		{"connect top", "!404 ", "because it runs HashiCorp Consul"},
		{"intention audit", "!rpc: can't find method X", "because it runs HashiCorp Consul"},
		{"connect top -window=2h", "", "between 1s and 1h"},
		{"intention audit -auto-approve", "", "requires -write"},
		{"intention audit -write -format=json", "", "requires -auto-approve"},
	} {
		status, out, errs, _ := clitest.Run(t, Commands, tt.line, map[string]string{"GET " + trafficPath: tt.response})
		if status != 1 || out != "" || !strings.Contains(errs, tt.want) {
			t.Errorf("%s: status %d, stdout %q, stderr %q, want %q", tt.line, status, out, errs, tt.want)
		}
	}
}

func TestTopFitsTheScreen(t *testing.T) {
	view := &topView{failure: errors.New("no leader")}
	if err := json.Unmarshal([]byte(someTraffic), &view.Summary); err != nil {
		t.Fatal(err)
	}
	for i := range 40 {
		p := view.Pairs[0]
		p.Caller.Name, p.Callee.Name = fmt.Sprint(strings.Repeat("caller", 8), i), strings.Repeat("callee", 8)
		view.Pairs = append(view.Pairs, p)
	}
	for _, size := range [][2]int{{1, 0}, {1, 1}, {20, 5}, {60, 10}, {80, 24}, {200, 60}} {
		lines := view.lines(size[0], size[1])
		text := strings.Join(lines, "\n")
		for _, line := range lines {
			if len(lines) > size[1] || utf8.RuneCountInString(line) > size[0] {
				t.Fatalf("the output does not fit %v:\n%s", size, text)
			}
		}
		for _, want := range []string{"no leader", "p99\n", "300 ms", "29 more rows", "Not measured"} {
			if size[0] == 80 && !strings.Contains(text, want) {
				t.Errorf("%q is missing at %v:\n%s", want, size, text)
			}
		}
	}
}
