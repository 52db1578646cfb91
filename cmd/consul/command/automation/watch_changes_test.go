package automation

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

func runWatchChanges(agent http.HandlerFunc, child ...string) (status int, stdout, stderr string) {
	server := httptest.NewServer(agent)
	defer server.Close()
	var out, err bytes.Buffer
	status = Commands.Run(append([]string{"watch", "-http-addr=" + server.URL, "-type=keyprefix", "-prefix=app/", "-changes"}, child...), &out, &err)
	return status, out.String(), err.String()
}

func TestWatchChangesAtAnOlderAgent(t *testing.T) {
	for code, body := range map[int]string{http.StatusOK: `[{"Key":"app/a"}]`, http.StatusNotFound: ""} {
		status, stdout, stderr := runWatchChanges(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, code) })
		if status != 1 || stdout != "" || !strings.Contains(stderr, errNoChanges.Error()) {
			t.Errorf("HTTP status %d: exit status %d, stdout %q, stderr %q", code, status, stdout, stderr)
		}
	}
}

// TestWatchChangesResumes expects the handler to see the end of a listing even if that page is empty, but no timeout or error.
func TestWatchChangesResumes(t *testing.T) {
	pages := map[string]string{
		"":  `{"Reset":true,"More":true,"Cursor":"1"}`,
		"1": `{"Cursor":"2"}`,
		"2": `{"Cursor":"3"}`,
		"3": `{"Deleted":["app/last"],"Cursor":"4"}`,
	}
	var requests atomic.Int32
	handled := filepath.Join(t.TempDir(), "handled")
	_, _, stderr := runWatchChanges(func(w http.ResponseWriter, r *http.Request) {
		n := requests.Add(1)
		if n == 4 {
			http.Error(w, "No cluster leader", http.StatusInternalServerError)
			return
		}
		w.Header().Set("X-Consul-Index", fmt.Sprint(n))
		w.Header().Set("X-Consul-LastContact", "0")
		fmt.Fprint(w, pages[r.URL.Query().Get("since")])
	}, "-shell=false", "sh", "-c", `echo $CONSUL_INDEX >>"$0"; ! grep -q last`, handled)
	if indexes, _ := os.ReadFile(handled); string(indexes) != "1\n2\n5\n" || !strings.Contains(stderr, "No cluster leader") {
		t.Errorf("the handler ran for the responses %q; stderr %q", indexes, stderr)
	}
}
