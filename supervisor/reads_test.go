package supervisor

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	hcli "github.com/hashicorp/cli"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/http/ui"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// readsCluster is a secure cluster with the victim's data, and the reads to run on it.
type readsCluster struct {
	*matrixCluster
	commands cli.Table
	rows     []*readRow
	tokens   map[string]string // by their policies
}

// CheckReads runs every read route, page and listing command on each kind of agent, first in a healthy cluster and then in an outage.
func CheckReads(t *testing.T, commands cli.Table) {
	c := &readsCluster{matrixCluster: startReadsCluster(t), commands: commands, rows: readRows(t), tokens: map[string]string{}}
	t.Run("least_privilege", c.chooseTokens)
	unseen := c.newTokenWith(t, readGrants)
	c.logins.Store(matrixLogin{c.client, unseen}, loginElsewhere(c.client, unseen))
	t.Run("healthy", func(t *testing.T) {
		c.eachRow(func(row *readRow) { c.checkHealthy(t, row) })
		checkNames(t, readNames, c.server, c.follower, c.client)
	})
	c.server.stop()
	t.Run("no_leader", func(t *testing.T) {
		c.eachRow(func(row *readRow) { c.checkOutage(t, row, c.follower) })
		checkNames(t, readNames, c.follower, c.client)
	})
	c.follower.stop()
	t.Run("no_servers", func(t *testing.T) {
		c.eachRow(func(row *readRow) { c.checkOutage(t, row, c.client) })
		checkNames(t, readNames, c.client)
	})
	t.Run("unseen_token", func(t *testing.T) { c.eachRow(func(row *readRow) { c.checkUnseen(t, row, unseen) }) })
	c.client.stop()
	c.client.start()
	t.Run("restarted", func(t *testing.T) { checkNames(t, []string{addrName}, c.client) })
	t.Run("switched_off", c.checkSwitchedOff)
}

// loginElsewhere returns a login cookie that an agent accepts. A login at the agent itself would make it see the token.
func loginElsewhere(s *site, token string) []*http.Cookie {
	anyToken := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") })
	other := ui.New(ui.Config{API: anyToken, Datacenter: "dc1", ACLs: true, Secret: func() []byte { return s.cfg.HTTP.UI.Secret }})
	r, w := httptest.NewRequest(http.MethodPost, "http://"+s.at("http")+"/ui/~/login", strings.NewReader("token="+token)), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	other.ServeHTTP(w, r)
	return w.Result().Cookies()[:1] // without the notice
}

func startReadsCluster(t *testing.T) *matrixCluster {
	forServers, _ := initialTokens(t)
	c := startMatrixServer(t, newACLSite(t, "site", 1, nil, true).foundSecureCluster(forServers))
	c.http.CloseIdleConnections()
	c.http.Transport = &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: concurrentReads} // saves CPU time
	join := func(name string, number int, server bool) *site {
		token, err := enroll.ParseToken(jsonField(c.must(t, c.server, "PUT /v1/join-tokens", fmt.Sprintf(`{"Server":%t}`, server)), "Token"))
		agenttest.Check(t, err)
		s := newACLSite(t, name, number, c.server, false)
		s.cfg.Server, s.follows, s.cfg.Raft.Bootstrap, s.cfg.KeyHistory = server, true, false, c.server.cfg.KeyHistory
		s.cfg.KeyHistoryPrefixes, s.cfg.HTTP.UI.Secret = c.server.cfg.KeyHistoryPrefixes, []byte(name)
		s.cfg.Settings.Tokens, s.cfg.Secure = nil, &Secure{Agent: enrollAgent(s.cfg.Node.ID)}
		s.cfg.Settings.DNS.AllowStale, s.cfg.Settings.DNS.MaxStale = true, time.Hour
		s.cfg.Queries.Hold = time.Millisecond // every read of an outage waits this long
		s.cfg.Secure.Credentials, err = s.cfg.Secure.Agent.Join(t.Context(), enroll.New(name, server), token, patience)
		agenttest.Check(t, err)
		c.startAgent(s)
		s.await("the management token", func() bool { return !c.manage(t, s, "GET /v1/agent/self", "").failed })
		return s
	}
	c.follower, c.client = join("follower", 3, true), join("client", 2, false)
	c.fillPlaceholders(t)
	c.createVictim(t)
	return c
}

const concurrentReads = 16

// eachRow checks several rows concurrently, because some reads wait.
func (c *readsCluster) eachRow(check func(*readRow)) {
	var all sync.WaitGroup
	slots := make(chan struct{}, concurrentReads)
	for _, row := range c.rows {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			check(row)
		})
	}
	all.Wait()
}

// readSummary is the part of a result that must be the same on every agent.
type readSummary struct {
	status int    // the HTTP status or 1 for a failed command
	shows  string // the victim's names and markers
}

type readResult struct {
	readSummary
	text, stderr string
}

var pageMarkup = regexp.MustCompile(`(?s)^.*<main[^>]*>|(<[^>]*>|\s)+`)

func (r readResult) String() string {
	return fmt.Sprintf("status %d with [%s]: %.250q", r.status, r.shows, r.stderr+pageMarkup.ReplaceAllString(r.text, " "))
}

var deniedCommand = regexp.MustCompile(`code: 40[13]|Permission denied|ACL not found`)

func (r readResult) unavailable() bool {
	if r.status == 1 {
		return !deniedCommand.MatchString(r.stderr)
	}
	return r.status >= http.StatusInternalServerError && !strings.Contains(r.text, "Internal agent error")
}

// modes returns the consistency modes that a row accepts on an agent. Pages choose their own.
func (c *readsCluster) modes(row *readRow, s *site) []string {
	switch {
	case row.is(onlyOnServers) && !s.cfg.Server:
		return nil
	case strings.HasPrefix(row.path, "/v1/health/stream"):
		return []string{"", "stale"}
	case strings.HasPrefix(row.path, "/v1/"):
		return []string{"", "stale", "consistent", "cached"}
	case row.command != "" && strings.Contains(c.commands[row.command](hcli.NewMockUi()).Help(), "-stale"):
		return []string{"", "stale"}
	default:
		return []string{""}
	}
}

func (c *readsCluster) read(t *testing.T, row *readRow, s *site, mode, token string) (r readResult) {
	if row.command == "" {
		got := c.sendHTTP(t.Context(), s, "GET "+withQuery(c.expand(row.path, false), mode), "", token)
		r.status, r.text = got.status, got.text
	} else {
		ui, flags := hcli.NewMockUi(), []string{"-http-addr=" + s.at("http"), "-token=" + token}
		if mode != "" {
			flags = append(flags, "-"+mode+"=true")
		}
		r.status = c.commands[row.command](ui).Run(append(flags, strings.Fields(c.expand(row.args, false))...))
		r.text, r.stderr = ui.OutputWriter.String(), ui.ErrorWriter.String()
		r.status = min(r.status, 1)
		if row.command == "status" && r.text != "" { // its exit status is the cluster's health
			r.status = 0
		}
	}
	if row.is(changesByItself) {
		return r
	}
	shown := victimName.FindAllString(r.text, -1)
	for _, marker := range []string{catalogMarker, privateMarker} {
		if hasMarker(r.text, marker) {
			shown = append(shown, marker)
		}
	}
	slices.Sort(shown)
	r.shows = strings.Join(slices.Compact(shown), " ")
	return r
}

// expect repeats a read until it is right, because followers and replicas lag. After one failure, the test no longer waits.
func (c *readsCluster) expect(t *testing.T, row *readRow, s *site, mode, token string, want func(readResult) string) {
	var got readResult
	var wanted string
	eventually(func() bool {
		got = c.read(t, row, s, mode, token)
		wanted = want(got)
		return wanted == "" || t.Failed()
	})
	if wanted != "" {
		t.Errorf("%s on %s (mode %q, token %t): %s; want %s", row, s.cfg.Node.Name, mode, token != "", got, wanted)
	}
}

// unless returns the description of an expectation that is not met.
func unless(met bool, expectation string) string {
	if met {
		return ""
	}
	return expectation
}

func (c *readsCluster) newTokenWith(t *testing.T, grants []string) string {
	var links []string
	for _, grant := range grants {
		links = append(links, fmt.Sprintf(`{"Name":"grant-%d"}`, slices.Index(readGrants, grant)))
	}
	return jsonField(c.must(t, c.server, "PUT /v1/acl/token", `{"Policies":[`+strings.Join(links, ",")+`]}`), "SecretID")
}

func (c *readsCluster) tokenWith(t *testing.T, grants []string) string {
	key := strings.Join(grants, " ")
	if c.tokens[key] == "" {
		c.tokens[key] = c.newTokenWith(t, grants)
	}
	return c.tokens[key]
}

// chooseTokens drops each grant without which the leader gives the same result. It first tries to drop many in one step.
func (c *readsCluster) chooseTokens(t *testing.T) {
	for i, grant := range readGrants {
		c.must(t, c.server, "PUT /v1/acl/policy", fmt.Sprintf(`{"Name":"grant-%d","Rules":%q}`, i, grant))
	}
	for _, row := range c.rows {
		if row.command != "" && c.commands[row.command] == nil {
			t.Fatalf("add the package of `%s` to reads_commands_test.go, or the command to notListing", row)
		}
		grants := readGrants
		c.expect(t, row, c.server, "", c.tokenWith(t, grants), func(got readResult) string {
			row.healthy = got.readSummary
			return unless(got.status != 1 && got.status < http.StatusBadRequest || row.is(failsInFixture), "success")
		})
		for _, step := range []int{len(readGrants), 4, 1} {
			for dropped := range slices.Chunk(grants, step) {
				fewer := slices.DeleteFunc(slices.Clone(grants), func(g string) bool { return slices.Contains(dropped, g) })
				if c.read(t, row, c.server, "", c.tokenWith(t, fewer)).readSummary == row.healthy {
					grants = fewer
				}
			}
		}
		row.token = c.tokenWith(t, grants)
	}
	t.Logf("%d reads", len(c.rows))
}

// checkHealthy compares each agent and mode with the leader's default mode, without a token and with the row's token.
func (c *readsCluster) checkHealthy(t *testing.T, row *readRow) {
	c.expect(t, row, c.server, "", "", func(got readResult) string {
		if row.command != "" {
			warns := got.stderr != "" || strings.Contains(got.text, "ACLs may hide")
			return unless(got.shows == row.healthy.shows || warns, "a warning about the missing results")
		}
		return unless(got.status < http.StatusInternalServerError, "a denial or a filtered result")
	})
	for _, token := range []string{"", row.token} {
		leader := c.read(t, row, c.server, "", token)
		for _, s := range []*site{c.server, c.follower, c.client} {
			for _, mode := range c.modes(row, s) {
				if s == c.server && mode == "" || token == "" && mode != "" && mode != "stale" {
					continue
				}
				c.expect(t, row, s, mode, token, func(got readResult) string {
					if got.readSummary != leader.readSummary {
						leader = c.read(t, row, c.server, "", token)
					}
					return unless(got.readSummary == leader.readSummary, fmt.Sprint("the leader's ", leader.readSummary))
				})
			}
		}
		if token != "" && leader.status == row.healthy.status {
			row.healthy = leader.readSummary // background work may have added data
		}
	}
}

// works reports whether a read gives its usual result. A page may omit the parts that are unavailable.
func (r *readRow) works(got readResult) bool {
	return got.status == r.healthy.status && (got.shows == r.healthy.shows || r.isPage())
}

// checkOutage expects a read to work if the agent has its data. Otherwise it may be unavailable, but not denied or empty.
func (c *readsCluster) checkOutage(t *testing.T, row *readRow, s *site) {
	for _, mode := range c.modes(row, s) {
		hasData := row.is(inReplica) || s.cfg.Server && !row.is(needsLeader)
		mustWork := row.is(needsNoServer) && mode != "consistent" || hasData && (mode == "stale" || row.isPage())
		c.expect(t, row, s, mode, row.token, func(got readResult) string {
			return unless(row.works(got) || got.unavailable() && !mustWork, fmt.Sprint(row.healthy))
		})
	}
}

// checkUnseen uses a valid token that the client agent has never resolved.
func (c *readsCluster) checkUnseen(t *testing.T, row *readRow, token string) {
	for _, mode := range c.modes(row, c.client) {
		c.expect(t, row, c.client, mode, token, func(got readResult) string {
			return unless(row.works(got) || got.unavailable(), fmt.Sprint(row.healthy, " or an outage"))
		})
	}
}

// checkSwitchedOff expects a server without optional features to report neither a denial nor an outage.
func (c *readsCluster) checkSwitchedOff(t *testing.T) {
	s := newSite(t)
	s.cfg.Connect.Enabled, s.cfg.Peering, s.cfg.HTTP.UI.Path = false, false, "/ui/"
	s.start()
	c.eachRow(func(row *readRow) {
		c.expect(t, row, s, "", "", func(got readResult) string {
			outage := got.status == http.StatusServiceUnavailable || got.status >= http.StatusInternalServerError && !strings.Contains(got.text, "enabled")
			return unless(got.status != http.StatusForbidden && !outage, "a result, or the name of the disabled feature")
		})
	})
}

const addrName = "7f000009.addr.dc1.consul."

var readNames = []string{addrName, "victim-node.node.consul.", "web.service.consul.", "9.0.0.127.in-addr.arpa."}

func checkNames(t *testing.T, names []string, agents ...*site) {
	for _, s := range agents {
		for _, name := range names {
			if !eventually(func() bool {
				reply, err := dns.Exchange(new(dns.Msg).SetQuestion(name, dns.TypeANY), s.at("dns"))
				return err == nil && len(reply.Answer) > 0
			}) {
				t.Fatalf("%s does not resolve %s", s.cfg.Node.Name, name)
			}
		}
	}
}
