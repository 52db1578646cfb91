package histories

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// failedTTL is how long a failed ephemeral node keeps its name.
const failedTTL = "3s"

// tokenFile returns the join token that all servers share, or all client agents.
func (r *run) tokenFile(server bool) string {
	if server {
		return filepath.Join(r.secrets, "server.token")
	}
	return filepath.Join(r.secrets, "client.token")
}

// initSecrets creates the cluster's secrets before any agent runs.
func (r *run) initSecrets() error {
	args := []string{"credentials", "init"}
	if r.story.Shape.Ephemeral {
		args = append(args, "-ephemeral", "-failed-ttl", failedTTL)
	}
	output, err := exec.Command("consul", append(args, r.secrets)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("credentials init: %w: %s", err, output)
	}
	return r.readManagementToken(r.secrets)
}

func (r *run) readManagementToken(dir string) error {
	token, err := os.ReadFile(filepath.Join(dir, "management.token"))
	r.token = strings.TrimSpace(string(token))
	return err
}

// found starts a secure cluster's first server, and creates the join tokens there.
func (r *run) found(m *machine) error {
	m.founder = true
	p := r.launch(m)
	err := errors.Join(p.awaitReady(agenttest.Patience), r.readManagementToken(filepath.Join(m.dataDir(), "secure")))
	if err != nil {
		return err
	}
	p.token.Store(new(r.token))
	forClients := "{}"
	if r.story.Shape.Ephemeral {
		forClients = `{"FailedTTL": "` + failedTTL + `"}`
	}
	return errors.Join(createJoinToken(p, `{"Server": true}`, r.tokenFile(true)), createJoinToken(p, forClients, r.tokenFile(false)))
}

func createJoinToken(via *process, body, file string) error {
	return eventually(agenttest.Patience, func() error {
		created, err := call[struct{ Token string }](via, http.MethodPut, "join-tokens", body)
		if err != nil {
			return err
		}
		return os.WriteFile(file, []byte(created.Token), 0o600)
	})
}

// listedNode is the part of a node in GET /v1/operator/credentials that the test reads. That list also has all nodes of the catalog.
type listedNode struct{ Node story.Name }

func (r *run) checkForgotten() *violation {
	gone := r.model.MustForget()
	if len(gone) == 0 {
		return nil
	}
	return violated(forgets, eventually(agenttest.Patience, func() error {
		listed, err := get[struct{ Nodes []listedNode }](r.contact(), "operator/credentials")
		for _, n := range listed.Nodes {
			if slices.Contains(gone, n.Node) {
				return fmt.Errorf("%s is still enrolled, or in the catalog", n.Node)
			}
		}
		return err
	}))
}
