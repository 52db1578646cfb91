package e2e

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/clock"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// mistake is a row of TestStatusOfMistakes. Its scripts run in the admin's directory, with the variables of hardenedNode.variables.
type mistake struct {
	name  string          // also the name of its client agent
	cause statusrpc.Cause // empty if the agent works anyway

	onServer bool // a follower has it instead of a new client agent
	running  bool // the client agent starts without it
	script   string
	firewall func(network.Packet) bool // selects the node's packets to drop
	inject   func(*hardenedNode)

	// A step of the remedy must contain the instruction. The test follows it by opening the firewall and running edit and repair.
	instruction string
	edit        string // $SECRET is the SecretID that an earlier step has printed
	repair      func(*hardenedNode)

	node           *hardenedNode
	made, remedied time.Time
}

func setToken(kind string) string {
	return `echo "acl { tokens { ` + kind + ` = \"$SECRET\" } }" >$ETC/token.hcl`
}

func toServerPort(p network.Packet) bool { return p.Port == serverPort }

// steadyMistakes leave the membership as it is.
func steadyMistakes() []*mistake {
	return []*mistake{
		{
			name: "wrong-gossip-key", cause: "gossip-key-mismatch", script: `echo "encrypt = \"$(consul keygen)\"" >$ETC/key.hcl`,
			instruction: "set encrypt to that key, and delete serf/*.keyring",
			edit:        `grep ^encrypt server.hcl >$ETC/key.hcl; rm $DATA/serf/*.keyring`,
		},
		{name: "udp-blocked", cause: "udp-blocked", firewall: func(p network.Packet) bool { return p.UDP }, instruction: "Allow UDP"},
		{
			name: "no-agent-token", cause: "agent-token-missing", script: `sed -i '/ agent = /d' $ETC/consul.hcl`,
			instruction: "set acl.tokens.agent to its SecretID", edit: setToken("agent"),
		},
		{
			name: "other-nodes-token", cause: "agent-token-denied",
			script:      `sed -i "/ agent = /c $(grep ' agent = ' $MACHINES/web-1/etc/consul.d/consul.hcl)" $ETC/consul.hcl`,
			instruction: "set acl.tokens.agent to its SecretID", edit: setToken("agent"),
		},
		{
			name: "old-ca-file", cause: "ca-mismatch", script: `mkdir old; cd old; consul tls ca create; cp consul-agent-ca.pem $ETC`,
			instruction: "replace its ca_file", edit: `cp consul-agent-ca.pem $ETC`,
		},
		{
			name: "no-dns-token", cause: "dns-token", script: `sed -i '/ dns  *= /d' $ETC/consul.hcl`,
			instruction: "set acl.tokens.dns to its SecretID", edit: setToken("dns"),
		},
		{
			name: "no-service-token", cause: "service-token-rejected", script: `echo 'service { name = "web" }' >$ETC/web.hcl`,
			instruction: "set token in the file", edit: `echo "service { name = \"web\", token = \"$SECRET\" }" >$ETC/web.hcl`,
		},
		{name: "acl-enabled-omitted", script: `sed -i '/^acl {/{n;d}' $ETC/consul.hcl`},
		{name: "rpc-blocked", cause: "servers-unreachable", firewall: toServerPort, instruction: "Allow TCP"},
		{name: "rpc-blocked-later", cause: "servers-unreachable", running: true, firewall: toServerPort, instruction: "Allow TCP"},
		{
			name: "full-disk", cause: "disk-full", onServer: true, script: `! cat /dev/zero >$DATA/../other-file`,
			instruction: "delete other files", edit: `rm $DATA/../other-file`,
		},
	}
}

// disruptiveMistakes make a member fail repeatedly, and disable a server.
func disruptiveMistakes() []*mistake {
	all := []*mistake{
		{
			name: "wrong-advertise-address", cause: "advertise-address", script: `echo "advertise_addr = \"${IP%.*}.250\"" >$ETC/address.hcl`,
			instruction: "set advertise_addr", edit: `echo "advertise_addr = \"$IP\"" >$ETC/address.hcl`,
		},
		{
			name: "certificate-expires", cause: "certificate-expired", onServer: true, inject: (*hardenedNode).expireCertificate,
			instruction: "copy the two new files over its cert_file and key_file",
			edit:        `cp dc1-server-consul-3.pem $ETC/agent.pem; cp dc1-server-consul-3-key.pem $ETC/agent-key.pem`,
		},
	}
	if runtime.GOARCH == "amd64" {
		all = append(all, &mistake{
			name: "wrong-clock", cause: "clock-skew", running: true, inject: setClock(time.Minute), instruction: "Synchronize", repair: setClock(0),
		})
	}
	return all
}

func setClock(offset time.Duration) func(*hardenedNode) {
	return func(n *hardenedNode) { check(n.cluster.t, clock.Set(n.Pid(), offset)) }
}

// expireCertificate gives a server a short-lived certificate, and returns when it expires.
func (n *hardenedNode) expireCertificate() {
	h := n.cluster
	ca, err := tls.LoadX509KeyPair(filepath.Join(h.safe, "consul-agent-ca.pem"), filepath.Join(h.safe, "consul-agent-ca-key.pem"))
	check(h.t, err)
	file := h.config(n.machine, "agent.pem")
	own, err := tls.LoadX509KeyPair(file, h.config(n.machine, "agent-key.pem"))
	check(h.t, err)
	own.Leaf.NotAfter = time.Now().Add(6 * time.Second).Truncate(time.Second)
	der, err := x509.CreateCertificate(rand.Reader, own.Leaf, ca.Leaf, own.Leaf.PublicKey, ca.PrivateKey)
	check(h.t, err)
	check(h.t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	n.Signal(syscall.SIGHUP)
	realtime.Sleep(time.Until(own.Leaf.NotAfter)) // the certificate's lifetime
}

// make makes the mistake on its node, and starts the agent if necessary.
func (m *mistake) make() {
	n := m.node
	if m.cause != "" {
		n.cluster.broken.Store(n.name, true)
	}
	if m.script != "" {
		n.cluster.run(n.variables(), m.script)
	}
	if m.firewall != nil {
		n.firewall.Store(&m.firewall)
	}
	if m.inject != nil {
		m.inject(n)
	}
	if m.made = time.Now(); n.Agent == nil {
		n.launch()
	}
}

// remedy follows the printed steps. It reloads and restarts the agent with signals.
func (m *mistake) remedy(steps []statusrpc.Step) {
	n, h, secret := m.node, m.node.cluster, ""
	if !slices.ContainsFunc(steps, func(s statusrpc.Step) bool { return strings.Contains(s.Text, m.instruction) }) {
		h.t.Fatalf("%s: the remedy does not say %q: %q", m.name, m.instruction, steps)
	}
	for _, step := range steps {
		if strings.Contains(step.Text, m.instruction) {
			n.firewall.Store(nil)
			h.run(n.variables(), "SECRET="+secret, m.edit)
			if m.repair != nil {
				m.repair(n)
			}
		}
		switch {
		case strings.Contains(step.Text, "Then send the agent SIGHUP"):
			n.Signal(syscall.SIGHUP)
		case strings.HasSuffix(step.Text, "Then restart the agent."):
			n.Terminate()
			n.Wait()
			n.Relaunch()
		case step.Command != "":
			var at *hardenedNode
			if strings.HasPrefix(step.Text, "On "+n.name) {
				at = n
			}
			if match := regexp.MustCompile(`SecretID: +(\S+)`).FindStringSubmatch(h.command(at, step.Command, 0)); match != nil {
				secret = match[1]
			}
		}
	}
	m.remedied = time.Now()
}
