package convergence

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
)

// writes maps each kind of write to a function that sends one and reports whether it succeeded. The first word is its family.
var writes = map[string]func(*writer) bool{
	"catalog node":               func(w *writer) bool { return w.register(w.registration()) },
	"catalog service":            (*writer).registerService,
	"catalog service and checks": (*writer).registerServiceAndChecks,
	"catalog mesh service":       (*writer).registerMeshService,
	"catalog check":              (*writer).registerCheck,
	"catalog rename":             (*writer).renameNode,
	"catalog deregister":         (*writer).deregister,
	"catalog agent service":      (*writer).agentService,
	"catalog txn set":            func(w *writer) bool { return w.txn(w.catalogOp("set")) },
	"catalog txn cas":            func(w *writer) bool { return w.txn(w.catalogOp("cas")) },
	"catalog txn delete":         func(w *writer) bool { return w.txn(w.catalogOp("delete")) },
	"catalog txn delete-cas":     func(w *writer) bool { return w.txn(w.catalogOp("delete-cas")) },
	"catalog txn mixed":          (*writer).mixedTxn,

	"kv set": func(w *writer) bool { return w.put(fmt.Sprintf("kv/%s?flags=%d", w.key(), w.IntN(3)), w.value()) },
	"kv cas": func(w *writer) bool {
		key := w.key()
		return w.put(fmt.Sprintf("kv/%s?cas=%d", key, w.keyIndex(key)), w.value())
	},
	"kv delete": func(w *writer) bool { return w.delete("kv/" + w.key() + pick(w.Rand, "", "?recurse")) },
	"kv txn":    func(w *writer) bool { return w.txn(w.keyOp(), w.keyOp()) },
	"query set": (*writer).setQuery, "query delete": (*writer).deleteQuery,

	"lock session":  (*writer).replaceSession,
	"lock acquire":  func(w *writer) bool { return w.acquire(w.lockKey(), w.sharedSession(), nil) },
	"lock txn":      func(w *writer) bool { return w.acquire(w.lockKey(), w.sharedSession(), api.TxnOps{w.keyOp()}) },
	"lock release":  (*writer).release,
	"lock handover": (*writer).handOver,

	"config defaults":   (*writer).setDefaults,
	"config resolver":   (*writer).setResolver,
	"config splitter":   (*writer).setSplitter,
	"config router":     (*writer).setRouter,
	"config gateway":    (*writer).setGateway,
	"config global":     (*writer).setGlobalEntry,
	"config intentions": (*writer).setIntentions,
	"config intention":  (*writer).changeIntention,
	"config exports":    (*writer).setExports,
	"config delete":     (*writer).deleteEntry,
	"config teardown":   (*writer).tearDownService,

	"acl policy": (*writer).setPolicy, "acl role": (*writer).setRole, "acl token": (*writer).setToken, "acl delete": (*writer).deleteACL,
	"acl oidc login": (*writer).logInWithOIDC,
}

// writer executes one write step.
type writer struct {
	*cluster
	step
	*rand.Rand
	via       *member
	requests  []string
	succeeded bool
}

// run sends the write through a random agent of the primary datacenter.
func (w *writer) run() {
	agents := append(slices.Clone(w.servers), w.client)
	first := w.IntN(len(agents))
	for i := range agents {
		if w.via = agents[(first+i)%len(agents)]; !w.via.down.Load() {
			break
		}
	}
	w.succeeded = writes[w.kind](w)
}

// send records a request and its outcome. A check-and-set or a lock that returns false has not succeeded.
func (w *writer) send(method, path, body string) (response string, ok bool) {
	response, err := w.via.send(method, path, body)
	response = strings.TrimSpace(response)
	outcome := fmt.Sprintf("%.60s", response)
	if err != nil {
		outcome = err.Error()
	}
	w.requests = append(w.requests, fmt.Sprintf("%s %s /v1/%s %s => %s", w.via.Name, method, path, body, outcome))
	return response, err == nil && response != "false"
}

func (w *writer) put(path, body string) bool {
	_, ok := w.send(http.MethodPut, path, body)
	return ok
}

func (w *writer) delete(path string) bool {
	_, ok := w.send(http.MethodDelete, path, "")
	return ok
}

func (w *writer) txn(ops ...*api.TxnOp) bool { return w.put("txn", toJSON(ops)) }

// lookUp reads what a write refers to. After an error the write uses zero values, and usually fails.
func (w *writer) lookUp(path string, into any) { _ = w.via.get(path, into) }

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// slot returns one of three neighbouring numbers below count.
func (w *writer) slot(count int) int { return (w.focus + w.IntN(3)) % count }

func (w *writer) key() string   { return fmt.Sprintf("data/%d/%d", w.slot(60), w.IntN(2)) }
func (w *writer) value() string { return fmt.Sprint("v", w.IntN(1000)) }

func uuid(prefix rune, n int) string { return fmt.Sprintf("%c0000000-0000-4000-8000-%012d", prefix, n) }

func (w *writer) keyIndex(key string) uint64 {
	entries := []api.KVPair{{}}
	w.lookUp("kv/"+key, &entries)
	return entries[0].ModifyIndex
}

func (w *writer) keyOp() *api.TxnOp {
	op := &api.KVTxnOp{Verb: pick(w.Rand, api.KVSet, api.KVSet, api.KVCAS, api.KVDelete, api.KVDeleteCAS, api.KVDeleteTree), Key: w.key(), Value: []byte(w.value())}
	if op.Verb == api.KVCAS || op.Verb == api.KVDeleteCAS {
		op.Index = w.keyIndex(op.Key)
	}
	return &api.TxnOp{KV: op}
}

// query returns a query's name, and its ID if it exists.
func (w *writer) query() (name, id string) {
	name = fmt.Sprint("query-", w.slot(10))
	var explained struct{ Query api.PreparedQueryDefinition }
	w.lookUp("query/"+name+"/explain", &explained)
	return name, explained.Query.ID
}

func (w *writer) setQuery() bool {
	name, id := w.query()
	body := fmt.Sprintf(`{"Name":%q,"Session":%q,"Service":{"Service":%q,"OnlyPassing":%t}}`, name, pick(w.Rand, "", "", w.sharedSession().id), w.serviceName(), w.IntN(2) == 0)
	if id != "" {
		return w.put("query/"+id, body)
	}
	_, ok := w.send(http.MethodPost, "query", body)
	return ok
}

func (w *writer) deleteQuery() bool {
	_, id := w.query()
	return id != "" && w.delete("query/"+id)
}
