package condition

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/actor-consul/consul/messages/statusrpc"
)

var rewrite = flag.Bool("rewrite", false, "regenerate docs/reference/status-causes.md")

func TestManual(t *testing.T) {
	const path = "../../../../docs/reference/status-causes.md"
	var text strings.Builder
	text.WriteString("# Causes in `consul status`\n\n[`consul status`](../guides/status.md) prints each cause with its remedy. " +
		"A server with a cause marked * does not count towards the failure\ntolerance.\n\n| Cause | Severity | Meaning |\n|---|---|---|\n")
	for _, d := range All() {
		fmt.Fprintf(&text, "| `%s`%s | %s | %s |\n", d.Cause, map[bool]string{true: " *"}[d.DisablesServer], d.Severity, d.Summary)
	}
	if *rewrite {
		if err := os.WriteFile(path, []byte(text.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if old, err := os.ReadFile(path); err != nil || string(old) != text.String() {
		t.Fatalf("%s is out of date (%v): go test ./actors/lib/actorkit/condition -run Manual -args -rewrite", path, err)
	}
}

func TestDefinitions(t *testing.T) {
	for _, d := range All() {
		if !regexp.MustCompile(`^[a-z-]{4,32}$`).MatchString(string(d.Cause)) || d.Summary == "" || len(d.Remedy) == 0 ||
			d.Severity != statusrpc.Warning && d.Severity != statusrpc.Critical || d.BlocksRequests && !PreventsReports(d.Cause) {
			t.Errorf("incomplete definition: %+v", d)
		}
		for symptoms, i := slices.Clone(d.Explains), 0; i < len(symptoms); i++ {
			symptom := Lookup(symptoms[i])
			if symptom.Cause != symptoms[i] || symptom.Cause == d.Cause || i > 1000 {
				t.Fatalf("%s explains %s, which is undefined or part of a cycle", d.Cause, symptoms[i])
			}
			if symptom.Severity == statusrpc.Critical && d.Severity != statusrpc.Critical {
				t.Errorf("the warning %s hides the critical %s", d.Cause, symptom.Cause)
			}
			symptoms = append(symptoms, symptom.Explains...)
		}
	}
}

// TestRemediesQuoteNames runs every command in a shell without programs, with names that try to run a command.
func TestRemediesQuoteNames(t *testing.T) {
	for _, name := range []string{"$(: >injected)", "'; : >injected; '", `"; : >injected; "`, "x; : >injected; y"} {
		var script strings.Builder
		for _, d := range All() {
			c := statusrpc.NodeCondition{Node: name, Condition: statusrpc.Condition{Cause: d.Cause, Service: name, Subject: name}}
			for _, step := range append(Remedy(c, "dc1", false), Remedy(c, "dc1", true)...) {
				script.WriteString(step.Command + "\n")
			}
		}
		sh := exec.CommandContext(t.Context(), "sh", "-c", "PATH=.\n"+script.String()+"test ! -e injected")
		sh.Dir = t.TempDir()
		if out, err := sh.CombinedOutput(); err != nil {
			t.Errorf("the name %q is run, or breaks the syntax: %v\n%s", name, err, out)
		}
	}
}

func TestSecureRemediesNeedNoManualCredentials(t *testing.T) {
	manual := regexp.MustCompile(`ca_file|cert_file|auto_encrypt|keyring|node-id there|force-leave n|acl\.tokens\.(agent|dns)`)
	notEnrolled := []statusrpc.Cause{ // only agents that were secured by hand report these
		AgentTokenMissing, AgentTokenDenied, DNSToken, NoCertificate, CertificateRenewalFailing,
		CertificateExpired, CertificateExpiring, ClientCertificateExpired, ClientCertificateExpiring,
	}
	for _, d := range All() {
		advice := Advice(statusrpc.Condition{Cause: d.Cause, Service: "s", Subject: "s"}, "n", "dc1", true)
		if manual.MatchString(advice) && !slices.Contains(notEnrolled, d.Cause) {
			t.Errorf("%s: %s", d.Cause, advice)
		}
	}
}

// TestRemediesNeedNoSystemd: the agent may run in a container.
func TestRemediesNeedNoSystemd(t *testing.T) {
	for _, d := range All() {
		c := statusrpc.Condition{Cause: d.Cause, Service: "s", Subject: "s"}
		advice := Advice(c, "n", "dc1", false) + Advice(c, "n", "dc1", true)
		if strings.Contains(advice, "systemctl") || strings.Contains(advice, "journalctl") {
			t.Errorf("%s: %s", d.Cause, advice)
		}
	}
}

func TestRemedyWithoutParameters(t *testing.T) {
	steps := Remedy(statusrpc.NodeCondition{Node: "n", Condition: statusrpc.Condition{Cause: ServiceTokenRejected}}, "dc1", false)
	if len(steps) != 1 || steps[0].Command != "" || !strings.Contains(steps[0].Text, "log of n") {
		t.Errorf("got %+v", steps)
	}
}

func TestBound(t *testing.T) {
	all := []statusrpc.Condition{{Cause: "from-a-later-release", Since: time.Unix(1<<50, 0)}, {Cause: ClockSkew, Detail: "a\x1b[2J\n" + strings.Repeat("é", 1000)}}
	for i := range 100 {
		all = append(all, statusrpc.Condition{Cause: ActorHung, Subject: strconv.Itoa(i)})
	}
	const maxPerCause = MaxPerAgent / 3
	got := Bound(all)
	if len(got) != maxPerCause+2 || !strings.Contains(got[maxPerCause-1].Detail, "90 more") {
		t.Fatalf("got %+v", got)
	}
	if d := got[maxPerCause].Detail; len(d) > maxText || !utf8.ValidString(d) || !strings.HasPrefix(d, "a [2J é") {
		t.Errorf("the detail is %q", d)
	}
	if last := got[maxPerCause+1]; last.Cause != Unrecognized || last.Subject != "from-a-later-release" {
		t.Errorf("the unknown cause became %+v", last)
	}
	if _, err := json.Marshal(got); err != nil {
		t.Error(err)
	}
	if again := Bound(got); !slices.Equal(again, got) {
		t.Errorf("the leader changes a bounded report to %+v", again)
	}
}

func TestGroup(t *testing.T) {
	snapshot := &statusrpc.Snapshot{Conditions: []statusrpc.NodeCondition{{Node: "hidden", Condition: statusrpc.Condition{Cause: AgentFailed}}}}
	for i := range 150 {
		snapshot.Conditions = append(snapshot.Conditions, statusrpc.NodeCondition{Node: strconv.Itoa(i), Condition: statusrpc.Condition{Cause: ClockSkew}})
	}
	s := Group(snapshot, func(c statusrpc.NodeCondition) bool { return c.Node != "hidden" }, nil)
	if s.Health != statusrpc.Critical || s.Hidden != 1 || len(s.Problems) != 1 || s.Problems[0].Count != 150 || len(s.Problems[0].Entries) != statusrpc.MaxEntries {
		t.Errorf("got %+v", s)
	}
}
