package convergence

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"
)

// records is what an agent shows of some data, as a set of lines that can be compared.
type records map[string]bool

const secondaryConfig = "secondary config"

// copies maps each copy to a function that reads the source from the leader, and the same data from the copy.
var copies = map[string]func(c *cluster, source, copied *reader){
	"followers": func(c *cluster, source, copied *reader) {
		for _, s := range c.servers {
			if s != source.member {
				source.prefix, copied.prefix = s.Name+" ", s.Name+" "
				both(source, copied.at(s), (*reader).everything)
			}
		}
	},
	"client HTTP":           func(c *cluster, source, copied *reader) { both(source, copied.at(c.client), (*reader).catalog) },
	"client DNS":            func(c *cluster, source, copied *reader) { both(source, copied.at(c.client), (*reader).dns) },
	"client health stream":  func(c *cluster, source, copied *reader) { source.allInstances(); copied.streamed(c.streams[0]) },
	"roaming health stream": func(c *cluster, source, copied *reader) { source.allInstances(); copied.streamed(c.streams[1]) },
	"key changes":           func(c *cluster, source, copied *reader) { compareKeys(source, copied, c.keys[0]) },
	"stale key changes":     func(c *cluster, source, copied *reader) { compareKeys(source, copied, c.keys[1]) },
	secondaryConfig: func(c *cluster, source, copied *reader) {
		both(source, copied.at(c.secondary), func(r *reader) { r.ignore = raftIndexes; r.configEntries() })
	},
	"secondary ACLs": func(c *cluster, source, copied *reader) {
		both(source, copied.at(c.secondary), func(r *reader) { r.ignore = raftIndexes; r.globalACLs() })
	},
	"peer": func(c *cluster, source, copied *reader) { source.exported(); copied.at(c.peer).imported() },
}

// raftIndexes matches the fields that each datacenter sets for itself.
var raftIndexes = regexp.MustCompile(`"(Create|Modify)Index":\d+,?`)

func both(source, copied *reader, read func(*reader)) {
	read(source)
	read(copied)
}

// removeRouting deletes the primary's exports, ingress gateways, intentions, routers, splitters and resolvers. It retries rejected
// deletions, because an entry cannot be deleted while another depends on it.
func (c *cluster) removeRouting() {
	c.await("the removal of all routing", func() (err error) {
		leader := c.leader()
		for _, kind := range []string{api.ExportedServices, api.IngressGateway, api.ServiceIntentions, api.ServiceRouter, api.ServiceSplitter, api.ServiceResolver} {
			var entries []struct{ Name string }
			err = errors.Join(err, leader.get("config/"+kind, &entries))
			for _, e := range entries {
				_, rejected := leader.send(http.MethodDelete, "config/"+kind+"/"+e.Name, "")
				err = errors.Join(err, rejected)
			}
		}
		return err
	})
}

// awaitConvergence waits until each copy has been seen equal to its source, and returns the copies that still differ after the
// timeout. It reads the source anew each time, because anti-entropy and expiring sessions still change it.
func (c *cluster) awaitConvergence(timeout time.Duration, compared map[string]int) (failures []failure) {
	pending := slices.Sorted(maps.Keys(copies))
	_ = poll(timeout, func() error {
		failures = nil
		leader := c.leader()
		pending = slices.DeleteFunc(pending, func(name string) bool {
			source, copied := &reader{member: leader, mode: "consistent", records: records{}}, &reader{mode: "stale", records: records{}}
			copies[name](c, source, copied)
			if err := cmp.Or(source.err, copied.err, difference(source.records, copied.records)); err != nil {
				failures = append(failures, failure{name, fmt.Sprintf("differs from its source after %v: %v", timeout, err)})
				return false
			}
			compared[name] += len(source.records)
			return true
		})
		if len(pending) > 0 {
			return errors.New("some copies differ")
		}
		return nil
	})
	return failures
}

func difference(source, copied records) error {
	var lines []string
	for _, side := range []struct {
		name       string
		has, lacks records
	}{{"source", source, copied}, {"copy", copied, source}} {
		only := slices.DeleteFunc(slices.Sorted(maps.Keys(side.has)), func(line string) bool { return side.lacks[line] })
		if len(only) > 0 {
			lines = append(lines, fmt.Sprintf("\n%d records only in the %s:", len(only), side.name))
		}
		for _, line := range only[:min(len(only), 3)] {
			lines = append(lines, fmt.Sprintf("\n\t%.900s", withoutZeroFields(line)))
		}
	}
	if lines == nil {
		return nil
	}
	return errors.New(strings.Join(lines, ""))
}

// reader collects records from one agent. It stops at the first error.
type reader struct {
	*member
	mode    string         // the consistency mode
	prefix  string         // of each record
	ignore  *regexp.Regexp // removed from each record; may be nil
	records records
	err     error
}

func (r *reader) at(m *member) *reader {
	r.member = m
	return r
}

func (r *reader) read(path string, into any) {
	separator := "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}
	if r.err == nil {
		r.err = r.get(path+separator+r.mode, into)
	}
}

func (r *reader) add(path string, record json.RawMessage) {
	if r.ignore != nil {
		record = r.ignore.ReplaceAll(record, nil)
	}
	if string(record) != "null" && len(record) > 0 {
		r.records[r.prefix+path+" "+string(record)] = true
	}
}

// list adds each element of a response as a record.
func (r *reader) list(path string) {
	var elements []json.RawMessage
	r.read(path, &elements)
	for _, e := range elements {
		r.add(path, e)
	}
}

func (r *reader) object(path string) {
	var object json.RawMessage
	r.read(path, &object)
	r.add(path, object)
}

func (r *reader) everything() {
	r.catalog()
	r.configEntries()
	r.acls()
	for _, path := range []string{"kv/?recurse", "session/list", "query", "config/exported-services", "acl/auth-methods", "acl/binding-rules"} {
		r.list(path)
	}
}

func (r *reader) catalog() {
	r.list("catalog/nodes")
	r.list("health/state/any")
	var services map[string][]string
	r.read("catalog/services", &services)
	for name, tags := range services {
		slices.Sort(tags)
		r.records[fmt.Sprint(r.prefix, "catalog/services ", name, tags)] = true
		r.list("health/service/" + name)
	}
	for n := range nodeCount {
		r.object("catalog/node/" + nodeName(n))
	}
}

func (r *reader) configEntries() {
	for _, kind := range append([]string{api.ProxyDefaults, api.MeshConfig, api.JWTProvider, api.IngressGateway, api.TerminatingGateway}, serviceKinds...) {
		r.list("config/" + kind)
	}
	r.list("connect/intentions")
}

// acls reads policies, roles and tokens.
func (r *reader) acls() {
	var policies []api.ACLPolicyListEntry
	r.read("acl/policies", &policies)
	for _, p := range policies {
		r.object("acl/policy/" + p.ID) // the list has no rules
	}
	r.list("acl/roles")
	r.list("acl/tokens")
}

// globalACLs reads the ACL objects that a secondary datacenter replicates.
func (r *reader) globalACLs() {
	r.acls()
	maps.DeleteFunc(r.records, func(line string, _ bool) bool { return strings.Contains(line, `"Local":true`) })
}

// exported reads the instances that the peer should have.
func (r *reader) exported() {
	var entry api.ExportedServicesConfigEntry
	r.read("config/exported-services/default", &entry)
	for n := range serviceCount {
		if slices.ContainsFunc(entry.Services, func(s api.ExportedService) bool { return s.Name == "*" || s.Name == serviceName(n) }) {
			r.instances(serviceName(n), "")
		}
	}
}

func (r *reader) imported() {
	for n := range serviceCount {
		r.instances(serviceName(n), "?peer=dc1")
	}
}

// instances reads the part of a service that a peering transfers. A peer gets one status for all checks of an instance.
func (r *reader) instances(service, query string) {
	var entries []api.ServiceEntry
	r.read("health/service/"+service+query, &entries)
	for _, e := range entries {
		n, s, status := e.Node, e.Service, e.Checks.AggregatedStatus()
		if status == api.HealthMaint {
			status = api.HealthCritical
		}
		r.records[fmt.Sprintln(service, strings.ToLower(n.Node), n.Address, n.Meta, s.ID, s.Address, s.Port, s.Tags, s.Meta, s.Weights, status)] = true
	}
}

// dns resolves every generated service and node.
func (r *reader) dns() {
	for n := range serviceCount {
		r.resolve(serviceName(n)+".service.consul.", dns.TypeSRV, requestTimeout)
		r.resolve("blue."+serviceName(n)+".service.consul.", dns.TypeA, requestTimeout)
	}
	for n := range nodeCount {
		r.resolve(nodeName(n)+".node.consul.", dns.TypeA, requestTimeout)
	}
}

// resolve uses TCP, so that no answer is truncated.
func (r *reader) resolve(name string, kind uint16, timeout time.Duration) {
	if r.err != nil {
		return
	}
	conn, err := r.Dial(context.Background(), "tcp", r.DNSAddr)
	if r.err = err; err != nil {
		return
	}
	defer conn.Close()
	response, _, err := (&dns.Client{Timeout: timeout}).ExchangeWithConn(new(dns.Msg).SetQuestion(name, kind), &dns.Conn{Conn: conn})
	if r.err = err; err != nil {
		return
	}
	for _, record := range slices.Concat(response.Answer, response.Extra) {
		r.records[name+" "+record.String()] = true
	}
}

var mismatchMetric = regexp.MustCompile(`(?m)^consul_client_replica_mismatch\S* (\d+)$`)

// checkMismatches fails if the client agent has found its replica wrong in a round without a rollback. The agent repairs the
// replica by itself, so a comparison would not show the error.
func (c *cluster) checkMismatches() []failure {
	before, rollbacks := c.mismatches, c.rollbacks
	c.mismatches, c.rollbacks = 0, len(c.locks.rollbacks)
	if match := mismatchMetric.FindStringSubmatch(c.retry(c.client, http.MethodGet, "agent/metrics?format=prometheus", "")); match != nil {
		c.mismatches, _ = strconv.Atoi(match[1])
	}
	if c.mismatches <= before || c.rollbacks > rollbacks {
		return nil
	}
	return []failure{{"client digest", "the replica differed from a server although no write was rolled back; see the client's log"}}
}

// checkReplicaAnswersAlone shows that the client agent has a replica: an agent that forwarded every query would always converge.
// The agent must resolve a name for the first time while all servers are paused.
func (c *cluster) checkReplicaAnswersAlone() {
	attempt := 0
	c.await("an answer from the client's replica", func() error {
		attempt++
		node := fmt.Sprint("marker-", attempt)
		c.put(c.client, "catalog/register", toJSON(api.CatalogRegistration{Node: node, Address: "192.0.2.1"}))
		c.await(node+" on the client", func() error {
			r := &reader{member: c.client, mode: "stale", records: records{}}
			if r.object("catalog/node/" + node); r.err == nil && len(r.records) == 0 {
				return errors.New("it is missing")
			}
			return r.err
		})
		for _, s := range c.servers {
			s.Pause()
			defer s.Resume()
		}
		return poll(300*time.Millisecond, func() error {
			r := &reader{member: c.client, records: records{}}
			if r.resolve(node+".node.consul.", dns.TypeA, 300*time.Millisecond); r.err == nil && len(r.records) == 0 {
				return errors.New("no records for " + node)
			}
			return r.err
		})
	})
}
