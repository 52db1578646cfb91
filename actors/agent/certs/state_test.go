package certs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/messages"
)

const serverName = "server.dc1.consul"

// loadSet creates a set from files, as the actor of a server in dc1 does.
func loadSet(t *testing.T, rpc, https messages.TLSSection) (*set, []string, error) {
	t.Helper()
	m, err := read(rpc)
	if err != nil {
		return nil, nil, err
	}
	web, err := read(https)
	if err != nil {
		return nil, nil, err
	}
	return newSet(m, web, &sectionFiles{}, rules{server: true, serverName: serverName}, time.Now())
}

func write(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file.pem")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestRefuses checks that the error for invalid files names the file and the reason.
func TestRefuses(t *testing.T) {
	ca := catest.New(t, "ours")
	server, client, expired := ca.Server(), ca.Client(), ca.Expired()
	early := ca.Issue(agentca.Template{Role: agentca.Server, Datacenter: "dc1", NotBefore: time.Now().AddDate(0, 0, 1)})
	nonsense, broken := write(t, "nonsense"), write(t, "-----BEGIN CERTIFICATE-----\nbm9uc2Vuc2U=\n-----END CERTIFICATE-----\n")
	pem, err := os.ReadFile(ca.File)
	if err != nil {
		t.Fatal(err)
	}
	text := string(pem)
	run, cut := write(t, strings.TrimSpace(text)+text+text), write(t, text+text[:len(text)/2])
	large := write(t, strings.Repeat("x", textfile.MaxCredential+1))
	tests := map[string]struct {
		section messages.TLSSection
		want    []string // of the error
	}{
		"no_such_authority": {messages.TLSSection{CAFile: "/nowhere.pem"}, []string{"ca_file", "/nowhere.pem", "no such file"}},
		"no_such_directory": {messages.TLSSection{CAPath: "/nowhere"}, []string{"ca_path", "/nowhere", "no such file"}},
		"no_such_cert":      {messages.TLSSection{CertFile: "/nowhere.pem", KeyFile: server.Key}, []string{"cert_file", "/nowhere.pem"}},
		"no_such_key":       {messages.TLSSection{CertFile: server.Cert, KeyFile: "/nowhere.pem"}, []string{"key_file", "/nowhere.pem"}},
		"large":             {messages.TLSSection{CAFile: large}, []string{large, "larger than"}},
		"no_authorities":    {messages.TLSSection{CAFile: nonsense}, []string{"ca_file " + nonsense, "PEM certificate"}},
		"empty_directory":   {messages.TLSSection{CAPath: t.TempDir()}, []string{"ca_path", "PEM certificate"}},
		"broken_authority":  {messages.TLSSection{CAFile: broken}, []string{broken, "cannot be read"}},
		"run_together":      {messages.TLSSection{CAFile: run}, []string{run, "2 of 3 certificates are truncated, or do not start on a new line"}},
		"cut_off":           {messages.TLSSection{CAFile: cut}, []string{cut, "1 of 2 certificates are truncated"}},
		"key_is_missing":    {messages.TLSSection{CertFile: server.Cert}, []string{server.Cert, "without key_file"}},
		"cert_is_missing":   {messages.TLSSection{KeyFile: server.Key}, []string{server.Key, "without cert_file"}},
		"swapped":           {messages.TLSSection{CertFile: server.Key, KeyFile: server.Cert}, []string{"cert_file " + server.Key, "PEM certificate"}},
		"nonsense_key":      {messages.TLSSection{CertFile: server.Cert, KeyFile: nonsense}, []string{"key_file " + nonsense, "no valid PEM private key"}},
		"key_of_another":    {messages.TLSSection{CertFile: server.Cert, KeyFile: client.Key}, []string{client.Key, "does not match the certificate", server.Cert}},
		"expired":           {messages.TLSSection{CertFile: expired.Cert, KeyFile: expired.Key}, []string{expired.Cert, "expired on"}},
		"not_yet":           {messages.TLSSection{CertFile: early.Cert, KeyFile: early.Key}, []string{early.Cert, "not valid before", "the system clock"}},
		"incoming_no_ca":    {messages.TLSSection{CertFile: server.Cert, KeyFile: server.Key, VerifyIncoming: true}, []string{"verify_incoming is set without ca_file or ca_path"}},
		"incoming_no_cert":  {messages.TLSSection{CAFile: ca.File, VerifyIncoming: true}, []string{"verify_incoming is set without cert_file"}},
		"outgoing_no_ca":    {messages.TLSSection{VerifyOutgoing: true}, []string{"verify_outgoing is set without ca_file"}},
		"hostname_no_ca":    {messages.TLSSection{VerifyServerHostname: true}, []string{"verify_server_hostname is set without ca_file"}},
		"hostname_no_cert":  {messages.TLSSection{CAFile: ca.File, VerifyServerHostname: true}, []string{"verify_server_hostname is set without cert_file"}},
		"server_as_client": {
			messages.TLSSection{CAFile: ca.File, CertFile: client.Cert, KeyFile: client.Key, VerifyServerHostname: true},
			[]string{client.Cert, "is not for " + serverName + " but for client.dc1.consul"},
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			_, _, err := loadSet(t, tt.section, messages.TLSSection{})
			if err == nil {
				t.Fatal("no error")
			}
			for _, want := range tt.want {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("err = %v, want %q in it", err, want)
				}
			}
		})
	}
}

// TestAccepts checks the set and the warnings for valid files.
func TestAccepts(t *testing.T) {
	ca, other := catest.New(t, "ours"), catest.New(t, "theirs")
	server, stranger := ca.Server(), other.Server()
	dir := t.TempDir()
	catest.Copy(t, filepath.Join(dir, "bundle.pem"), ca.File, other.File)
	catest.Copy(t, filepath.Join(dir, "readme"), write(t, "no certificate"))
	if err := os.Mkdir(filepath.Join(dir, "sub"), 0o700); err != nil {
		t.Fatal(err)
	}
	full := messages.TLSSection{CAFile: ca.File, CertFile: server.Cert, KeyFile: server.Key, VerifyIncoming: true, VerifyServerHostname: true}
	own := messages.TLSSection{CAFile: ca.File, CertFile: stranger.Cert, KeyFile: stranger.Key}
	tests := map[string]struct {
		rpc, https   messages.TLSSection
		in, out, web bool
		dated        int
		warnings     string
	}{
		"nothing":      {},
		"authority":    {rpc: messages.TLSSection{CAFile: ca.File, VerifyOutgoing: true}, out: true, dated: 1},
		"full":         {rpc: full, https: full, in: true, out: true, web: true, dated: 2},
		"https_alone":  {https: messages.TLSSection{CertFile: server.Cert, KeyFile: server.Key}, web: true, dated: 1},
		"directory":    {rpc: messages.TLSSection{CAPath: dir, VerifyOutgoing: true}, out: true, dated: 2},
		"not_our_own":  {rpc: own, in: true, dated: 2, warnings: "is not signed by a CA that this agent trusts"},
		"file_and_dir": {rpc: messages.TLSSection{CAFile: ca.File, CAPath: dir}, dated: 1},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			s, warnings, err := loadSet(t, tt.rpc, tt.https)
			if err != nil {
				t.Fatal(err)
			}
			if (s.incoming != nil) != tt.in || (s.outgoing != nil) != tt.out || (s.web != nil) != tt.web || len(s.certs) != tt.dated {
				t.Errorf("incoming %v, outgoing %v, web %v, %d certificates", s.incoming, s.outgoing, s.web, len(s.certs))
			}
			if (tt.warnings == "") != (len(warnings) == 0) || !strings.Contains(strings.Join(warnings, "\n"), tt.warnings) {
				t.Errorf("warnings %q, want %q", warnings, tt.warnings)
			}
		})
	}
}

// TestFingerprint checks that the fingerprint changes if and only if the files do.
func TestFingerprint(t *testing.T) {
	ca := catest.New(t, "ours")
	f := ca.Server()
	section := messages.TLSSection{CAFile: ca.File, CertFile: f.Cert, KeyFile: f.Key}
	load := func() [32]byte {
		s, _, err := loadSet(t, section, messages.TLSSection{})
		if err != nil {
			t.Fatal(err)
		}
		return s.fingerprint
	}
	before := load()
	if load() != before {
		t.Error("the fingerprint changes although the files do not")
	}
	f.Replace(t, ca.Server())
	if load() == before {
		t.Error("the fingerprint stays the same although the certificate changes")
	}
}

// TestDue checks when warnings about a certificate are due: before its end, once a
// day, and when it has expired.
func TestDue(t *testing.T) {
	ca := catest.New(t, "ours")
	long, short := ca.Server(), ca.Issue(agentca.Template{Role: agentca.Client, Datacenter: "dc1", NotAfter: time.Now().Add(72 * time.Hour)})
	date := func(f catest.Files) certInfo {
		m, err := read(messages.TLSSection{CertFile: f.Cert, KeyFile: f.Key})
		if err != nil {
			t.Fatal(err)
		}
		pair, err := readPair(m)
		if err != nil {
			t.Fatal(err)
		}
		return infoOf(pair.Leaf, f.Cert, true)
	}
	tests := map[string]struct {
		certInfo
		before    []time.Duration // before its end
		want      string          // one letter each: info, warning, critical, expired, or - for nothing
		telemetry Telemetry
	}{
		"a_year":     {date(long), []time.Duration{31 * 24 * time.Hour, 29 * 24 * time.Hour, 28*24*time.Hour + time.Hour, 28 * 24 * time.Hour, time.Minute, -time.Minute, -time.Hour, -25 * time.Hour}, "iw-wce-e", Telemetry{}},
		"3_days":     {date(short), []time.Duration{71 * time.Hour, 25 * time.Hour, 23 * time.Hour, time.Hour, -time.Hour}, "--wce", Telemetry{}},
		"thresholds": {date(long), []time.Duration{61 * day, 59 * day, 49 * day, 19 * day}, "-iwc", Telemetry{CriticalDays: 20, WarningDays: 50, InfoDays: 60}},
		"disabled":   {date(long), []time.Duration{29 * day, time.Minute, -time.Minute}, "--e", Telemetry{Disabled: true}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			notices, got := newNotices(tt.telemetry), ""
			for _, d := range tt.before {
				due := notices.due([]certInfo{tt.certInfo}, tt.until.Add(-d))
				level := severityNone
				if len(due) > 0 {
					level = due[0].severity
				}
				got += string("-iwce"[level])
			}
			if got != tt.want {
				t.Errorf("warnings %s, want %s", got, tt.want)
			}
			if notices.due(nil, tt.until); notices.lines.Len() != 0 {
				t.Errorf("remembers %d certificates that are gone", notices.lines.Len())
			}
		})
	}
}
