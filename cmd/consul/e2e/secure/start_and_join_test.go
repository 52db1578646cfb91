package secure

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestStartAndJoin runs the hardening guide's commands on five machines, and captures all packets between them.
func TestStartAndJoin(t *testing.T) {
	t.Parallel()
	r := &reader{cluster: newCluster(t), carried: map[string]string{}}
	for _, program := range []string{"unshare", "hostname", "openssl", "dig", "ss"} {
		_, err := exec.LookPath(program)
		agenttest.Require(t, err)
	}
	packets := startCapture(r.network)
	commands := strings.Split(strings.TrimSpace(firstCodeBlock(document(t, "docs/guides/hardening.md", "\n## Start and join\n"))), "\n")
	for _, line := range commands {
		r.enter(line)
	}
	if len(commands) > 8 || len(r.carried) != 2 || len(r.servers) != 3 || len(r.clients) != 2 {
		t.Fatalf("%d commands and %d secrets for %d servers and %d clients", len(commands), len(r.carried), len(r.servers), len(r.clients))
	}
	r.awaitWorking()
	r.awaitClean()
	r.checkExport()
	r.checkWebInterface()
	r.checkVerifyTable()

	markers, secrets := r.sendMarkers(), append(r.savedSecrets(), r.token)
	for _, token := range r.carried {
		_, _, secret := decodeToken(t, token)
		secrets = append(secrets, strings.TrimSpace(token), secret)
	}
	captured := packets.stop()
	for _, marker := range slices.Concat(markers, secrets) {
		if strings.Contains(captured, marker) {
			t.Errorf("%q crossed the network in clear", marker)
		}
	}
	t.Logf("%d commands, %d secrets carried, %d packets, %d markers", len(commands), len(r.carried), packets.packets, len(markers)+len(secrets))
	for _, m := range r.all() {
		logs := m.Output() + m.read("audit/audit.json")
		if slices.ContainsFunc(secrets, func(s string) bool { return strings.Contains(logs, s) }) {
			t.Errorf("%s logged a secret", m.Name)
		}
		if strings.Contains(logs, "unexpected message") {
			t.Errorf("an actor of %s does not handle a message", m.Name)
		}
	}
	expectVisibleWithoutEncryption(t, secrets)
}

// reader follows the guide.
type reader struct {
	*cluster
	export  string            // the line that the first machine's shell has run
	carried map[string]string // the content of the files that were copied between machines
}

// guideLine matches one command that edits no file.
var guideLine = regexp.MustCompile(`^(\w+)\$ +(consul agent [-\w=. ]+|export \w+=\S+|\(umask 077 && consul join-token create [-\w= ]*>\w+\.token\))$`)

func (r *reader) enter(line string) {
	switch match := guideLine.FindStringSubmatch(line); {
	case match == nil:
		r.Fatalf("unexpected command in the guide: %s", line)
	case strings.HasPrefix(match[2], "consul agent"):
		r.startAgent(match[1]+"-machine", match[2]) // a short name could occur in ciphertext by chance
	case match[1] != "first":
		r.Fatalf("only the first machine has the management token: %s", line)
	case strings.HasPrefix(match[2], "export"):
		r.export = match[2]
		r.useToken(r.servers[0].shell(r.export, `cat "$CONSUL_HTTP_TOKEN_FILE"`))
	default:
		r.servers[0].shell(r.export, match[2])
	}
}

func (r *reader) startAgent(hostname, command string) {
	m := r.newMachine()
	if file := regexp.MustCompile(`\w+\.token`).FindString(command); file != "" {
		r.carried[file] = r.servers[0].shell("cat " + file)
		m.write(file, r.carried[file])
	}
	m.start(hostname, filepath.Join(m.dir, "data"), func(cmd *exec.Cmd) {
		typed := exec.Command("unshare", "--uts", "sh", "-ec", "hostname "+hostname+"; exec "+command)
		cmd.Path, cmd.Args, cmd.Dir = typed.Path, typed.Args, m.dir
	})
	m.AwaitOutput("Log data will now stream in")
	if strings.Contains(command, " -server ") {
		r.servers = append(r.servers, m)
	} else {
		r.clients = append(r.clients, m)
	}
}

func (r *reader) checkExport() {
	first := r.servers[0]
	if printed := first.AwaitOutput(`export .*`); first.shell(printed, "env") != first.shell(r.export, "env") {
		r.Errorf("the agent prints %q, but the guide has %q", printed, r.export)
	}
	if mode := first.shell(r.export, `stat -c %a "$CONSUL_HTTP_TOKEN_FILE"`); mode != "600\n" {
		r.Errorf("the management token's file has mode %s", mode)
	}
	members := first.shell(r.export, "consul members")
	for _, m := range r.all() {
		expectText(r.T, "consul members", members, m.Name)
	}
}

func (r *reader) checkWebInterface() {
	browser, ui := r.servers[0].HTTPClient(), "http://"+r.servers[0].HTTPAddr+"/ui/"
	browser.Jar, _ = cookiejar.New(nil) // it cannot fail
	page := func(response *http.Response, err error) string {
		agenttest.Check(r, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		agenttest.Check(r, err)
		return string(body)
	}
	if strings.Contains(page(browser.Get(ui+"dc1/nodes")), r.clients[0].Name) {
		r.Error("the web interface lists nodes without a login")
	}
	page(browser.PostForm(ui+"~/login", url.Values{"token": {r.token}}))
	expectText(r.T, "the list of nodes", page(browser.Get(ui+"dc1/nodes")), r.clients[0].Name)
}

// checkVerifyTable runs each command in the hardening guide's table.
func (r *reader) checkVerifyTable() {
	table, _, _ := strings.Cut(document(r.T, "docs/guides/hardening.md", "\n## Verify the cluster\n"), "\n## ")
	rows := regexp.MustCompile("(?m)^\\| `(.+?)`(.*?) \\| ([^;|]+)").FindAllStringSubmatch(table, -1)
	if len(rows) == 0 {
		r.Fatal("the hardening guide has no table of checks")
	}
	for _, row := range rows {
		command, machines := strings.ReplaceAll(row[1], "SERVER", r.servers[1].Addr), r.servers[:1]
		if row[2] == " on an agent" {
			machines = r.all()
		}
		for _, m := range machines {
			r.checkResult(command+" on "+m.Name, m.shell(r.export, "cd data/secure", command+" 2>&1 || true"), strings.TrimSpace(row[3]))
		}
	}
}

func (r *reader) checkResult(command, output, expected string) {
	switch {
	case expected == "no problems":
		expectText(r.T, command, output, "No problems.")
	case expected == "the server addresses":
		expectText(r.T, command, output, r.servers[0].Addr, r.servers[1].Addr, r.servers[2].Addr)
	case strings.HasSuffix(expected, "on non-loopback addresses"):
		expectText(r.T, command, output, ":8301")
		for _, listener := range regexp.MustCompile(`(\S+):(\d+) `).FindAllStringSubmatch(output, -1) {
			if listener[1] != "127.0.0.1" && !strings.Contains(expected, listener[2]) {
				r.Errorf("%s shows %s", command, listener[0])
			}
		}
	case strings.HasPrefix(expected, "`"):
		compact := strings.NewReplacer(" = ", "=").Replace // OpenSSL's versions differ
		for _, quoted := range regexp.MustCompile("`(.+?)`").FindAllStringSubmatch(expected, -1) {
			expectText(r.T, command, compact(output), compact(quoted[1]))
		}
	default:
		r.Errorf("cannot check the result %q", expected)
	}
}
