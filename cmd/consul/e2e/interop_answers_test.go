package e2e

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages/wire"
)

// interopAnswers has writes over HTTP and requests on port 8300, one a line: the method and its arguments.
//
//go:embed testdata/interop_answers.requests
var interopAnswers string

// TestInteropAnswers sends the same writes and requests to a server of Consul and to ours, and compares what they
// tell client agents.
func TestInteropAnswers(t *testing.T) {
	if *agenttest.ConsulBinary == "" {
		t.Skip("needs HashiCorp Consul: make interop ARGS='-consul-binary PATH'")
	}
	var servers []*agenttest.Agent
	for i, theirs := range []bool{true, false} {
		s := agenttest.StartServer(t, agenttest.Options{Name: "server", Addr: loopback(97 + i), Binary: interopBinary(theirs), Args: []string{"-hcl", "connect { enabled = true }"}})
		s.Await("have a certificate authority", func() bool {
			roots, _, err := s.Client().Agent().ConnectCARoots(nil)
			return err == nil && len(roots.Roots) == 1
		})
		servers = append(servers, s)
	}
	for line := range strings.Lines(interopAnswers) {
		method, body, _ := strings.Cut(strings.TrimSpace(line), " ")
		var answers [2]any
		for i, s := range servers {
			if method == http.MethodPut {
				answers[i] = interopPut(t, s, body)
			} else {
				answers[i] = plainAnswer(interopCall(t, s, method, body))
			}
		}
		for _, difference := range differences("", answers[0], answers[1]) {
			t.Errorf("%s %s: %s", method, body, difference)
		}
	}
}

func interopPut(t *testing.T, s *agenttest.Agent, request string) string {
	t.Helper()
	path, body, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://"+s.HTTPAddr+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if text, _ := io.ReadAll(answer.Body); answer.StatusCode != http.StatusOK {
		t.Fatalf("%s %s: %d %s", s.Name, request, answer.StatusCode, text)
	}
	return ""
}

// interopCall calls a method on port 8300. An error is a text.
func interopCall(t *testing.T, s *agenttest.Agent, method, body string) (reply any) {
	t.Helper()
	var args any
	if err := json.Unmarshal([]byte(body), &args); err != nil {
		t.Fatalf("%s: %v", body, err)
	}
	conn, err := net.Dial("tcp", s.ServerAddr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	var request bytes.Buffer
	request.WriteByte(0) // msgpack RPC
	for _, v := range []any{map[string]any{"ServiceMethod": method, "Seq": 1}, args} {
		if err := wire.NewEncoder(&request).Encode(v); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := request.WriteTo(conn); err != nil {
		t.Fatal(err)
	}
	var head struct{ Error string }
	answer := wire.NewDecoder(conn)
	if err := answer.Decode(&head); err != nil {
		t.Fatal(err)
	}
	if err := answer.Decode(&reply); err != nil {
		t.Fatal(err)
	}
	if head.Error != "" {
		return "error: " + head.Error
	}
	return reply
}

// ofCluster are fields that differ from cluster to cluster.
var ofCluster = strings.Fields("CreateIndex ModifyIndex Index LastContact Hash ConsistencyLevel DataOrigin SNI TrustDomain")

// onlyOurs is a field that we add to the response of Intention.Check. Consul's agents ignore it.
const onlyOurs = "DefaultPolicy"

// plainAnswer returns an answer without what is empty or differs from cluster to cluster. Lists are sorted, because
// some have no order. Bytes that contain msgpack are decoded.
func plainAnswer(v any) any {
	switch v := v.(type) {
	case uint64:
		return int64(v)
	case map[string]any:
		plain := map[string]any{}
		for key, value := range v {
			value = plainAnswer(value)
			r := reflect.ValueOf(value)
			empty := !r.IsValid() || r.IsZero() || (r.Kind() == reflect.Map || r.Kind() == reflect.Slice) && r.Len() == 0
			if !empty && !slices.Contains(ofCluster, key) && key != onlyOurs {
				plain[key] = value
			}
		}
		if plain["Kind"] == "proxy-defaults" {
			delete(plain, "Protocol") // the state of Consul's servers copies it from Config
		}
		return plain
	case []any:
		plain := make([]any, len(v))
		for i := range v {
			plain[i] = plainAnswer(v[i])
		}
		slices.SortFunc(plain, func(a, b any) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
		return plain
	case string:
		var all []any
		isPacked := false
		for r := strings.NewReader(v); r.Len() > 0; {
			var one any
			if wire.NewDecoder(r).Decode(&one) != nil {
				return v
			}
			if fields, ok := one.(map[string]any); ok && len(fields) > 0 {
				isPacked = true
			}
			all = append(all, one)
		}
		if isPacked {
			return plainAnswer(all)
		}
	}
	return v
}

// differences describes how our answer differs from Consul's.
func differences(path string, theirs, ours any) (all []string) {
	t, areMaps := theirs.(map[string]any)
	o, ok := ours.(map[string]any)
	if areMaps && ok {
		both := maps.Clone(t)
		maps.Copy(both, o)
		for _, key := range slices.Sorted(maps.Keys(both)) {
			all = append(all, differences(path+"."+key, t[key], o[key])...)
		}
		return all
	}
	x, areLists := theirs.([]any)
	y, ok := ours.([]any)
	if areLists && ok && len(x) == len(y) {
		for i := range x {
			all = append(all, differences(fmt.Sprintf("%s[%d]", path, i), x[i], y[i])...)
		}
		return all
	}
	if reflect.DeepEqual(theirs, ours) {
		return nil
	}
	return []string{fmt.Sprintf("%s is %.300v, ours %.300v", path, theirs, ours)}
}
