package clitest

import (
	"fmt"
	"net/http"
	"sync"

	"github.com/hashicorp/consul/api"
)

// LockAgent is an agent with one lock.
type LockAgent struct {
	Taken   bool   // by another client
	Waiting func() // called when a client waits for a change of the lock
	Closed  chan struct{}

	Mu      sync.Mutex
	Changes []string // requests that change something
	held    bool     // by the session s1
}

// ServeHTTP implements http.Handler.
func (f *LockAgent) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Consul-Index", "5")
	if r.Method == http.MethodPut {
		f.Mu.Lock()
		f.Changes = append(f.Changes, r.URL.Path+"?"+r.URL.RawQuery)
		f.held = r.URL.Query().Has("acquire") || f.held && !r.URL.Query().Has("release")
		f.Mu.Unlock()
	}
	f.Mu.Lock()
	held := f.held
	f.Mu.Unlock()
	switch {
	case r.URL.Path == "/v1/agent/self":
		fmt.Fprint(w, `{"Config": {"NodeName": "web"}}`)
	case r.URL.Path == "/v1/session/create":
		fmt.Fprint(w, `{"ID": "s1"}`)
	case r.URL.Path == "/v1/session/info/other":
		fmt.Fprint(w, `[{"ID": "other", "Node": "db", "Name": "backup"}]`)
	case r.Method != http.MethodGet:
		fmt.Fprint(w, "true")
	case r.URL.Query().Get("index") != "":
		if f.Taken {
			f.Waiting()
		}
		select {
		case <-r.Context().Done():
		case <-f.Closed:
		}
	case f.Taken:
		fmt.Fprintf(w, `[{"Key": "jobs/.lock", "Flags": %d, "Session": "other", "ModifyIndex": 5}]`, uint64(api.LockFlagValue))
	case held:
		fmt.Fprintf(w, `[{"Key": "jobs/.lock", "Flags": %d, "Session": "s1", "ModifyIndex": 5}]`, uint64(api.LockFlagValue))
	default:
		w.WriteHeader(http.StatusNotFound)
	}
}
