package ui

import (
	"html"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/toprpc"
)

func TestTopPage(t *testing.T) {
	const id = "11111111-2222-3333-4444-55555555555"
	api, stored := cluster("web"), []toprpc.StoredData{{Name: hostile, Count: 1}}
	api.answers["/v1/operator/top"] = toprpc.Top{
		Tokens:  []toprpc.RequestLoad{{Name: id + "1", Description: hostile, Requests: 1200}, {Name: id + "2"}, {Name: "server-management-token"}},
		Agents:  []toprpc.ReportingAgent{{Name: "s1"}, {Name: "s2", Error: hostile}},
		Storage: &toprpc.Storage{Prefixes: stored, Services: stored, Quotas: []toprpc.QuotaUsage{{Kind: toprpc.KVQuota, Name: hostile, Count: 1, MaxCount: 4}}},
	}
	got := get(handler(api), "/ui/dc1/agent/top").Body.String()
	inOrder(t, got, `<h1>Top usage|server s2 are not included|acls/tokens/`+id+`1|1,200|acls/tokens/`+id+`2|whole">server-management-token<|Stored data|25%|1 of 4`)
	if strings.Contains(got, "<script>") || strings.Contains(got, "<img src=x") || !strings.Contains(html.UnescapeString(got), hostile) {
		t.Errorf("the page does not show user input as text:\n%s", got)
	}
}
