package fields

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	bootstrap "github.com/actor-consul/consul/cmd/consul/envoy"
)

const latestEnvoy = 40

// envoyAPI maps Envoy's types, fields and enum values to the first minor version that has them.
var envoyAPI = sync.OnceValue(func() map[string]int {
	text, err := os.ReadFile("testdata/envoy_api.txt")
	if err != nil {
		panic(err)
	}
	all := map[string]int{}
	for line := range strings.Lines(string(text)) {
		prefix, oldest := "envoy.", int(envoyversion.Oldest)
		line, _, _ = strings.Cut(line, "#")
		for i, word := range strings.Fields(line) {
			name, number, _ := strings.Cut(word, ":")
			since, _ := strconv.Atoi(number)
			if all[prefix+name] = cmp.Or(since, oldest); i == 0 {
				prefix, oldest = prefix+name+".", all[prefix+name]
			}
		}
	}
	return all
})

// namesIn returns the types, fields and enum values of Envoy's API that a message uses.
func namesIn(m proto.Message) (names []string) {
	add := func(name protoreflect.FullName) {
		if strings.HasPrefix(string(name), "envoy.") {
			names = append(names, string(name))
		}
	}
	_ = protorange.Options{Resolver: envoytype.Resolver}.Range(m.ProtoReflect(), func(path protopath.Values) error {
		last := path.Index(-1)
		f := last.Step.FieldDescriptor()
		if f != nil {
			add(f.FullName())
		}
		switch value := last.Value.Interface().(type) {
		case protoreflect.Message:
			add(value.Descriptor().FullName())
		case protoreflect.EnumNumber:
			enum := cmp.Or(f, path.Index(-2).Step.FieldDescriptor()).Enum()
			if named := enum.Values().ByNumber(value); named != nil {
				add(enum.FullName().Append(named.Name()))
			}
		}
		return nil
	}, nil)
	return names
}

// versionAudit checks that each version of Envoy is sent only what it knows.
type versionAudit struct {
	t              *testing.T
	names          map[string][]string // by resource version
	used, reported map[string]bool     // by name
}

func newVersionAudit(t *testing.T) *versionAudit {
	return &versionAudit{t, map[string][]string{}, map[string]bool{}, map[string]bool{}}
}

func (a *versionAudit) check(minor int, where string, names []string) {
	for _, name := range names {
		since, listed := envoyAPI()[name]
		if a.used[name] = true; listed && since <= minor || a.reported[name] {
			continue
		}
		if a.reported[name] = true; !listed {
			a.t.Errorf("%s uses %s: add it to testdata/envoy_api.txt, with the first version of Envoy that has it", where, name)
		} else {
			a.t.Errorf("Envoy 1.%d gets %s in %s, which is new in 1.%d: add a rule to package envoyversion", minor, name, where, since)
		}
	}
}

// checkSnapshot begins with the latest version, so that it also finds what older ones get from shared caches.
func (a *versionAudit) checkSnapshot(snap *proxy.Snapshot) {
	for minor := latestEnvoy; minor >= int(envoyversion.Oldest); minor-- {
		resources, _ := (&envoy.Builder{EnvoyVersion: fmt.Sprintf("1.%d.0", minor), SystemRoots: someRoots, ReportsCluster: "reports"}).Build(snap)
		for _, named := range resources.Of {
			for name, r := range named {
				if a.names[r.Version] == nil {
					a.names[r.Version] = namesIn(r.Body)
				}
				a.check(minor, name, a.names[r.Version])
			}
		}
	}
}

// checkIfNew checks a snapshot if one of its resources uses a name for the first time. Every variant of TestMeshFields passes through it.
func (a *versionAudit) checkIfNew(snap *proxy.Snapshot, r *envoy.Resource) {
	if a.names[r.Version] != nil {
		return
	}
	a.names[r.Version] = namesIn(r.Body)
	for _, name := range a.names[r.Version] {
		if !a.used[name] && envoyAPI()[name] != int(envoyversion.Oldest) {
			a.checkSnapshot(snap)
		}
	}
}

func TestEnvoyVersions(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		audit := newVersionAudit(t)
		for _, file := range []string{"mesh.txt", "envoy_features.txt"} {
			for _, w := range newMeshes(t, readExamples(t, file), nil) {
				for _, p := range w.proxies {
					audit.checkSnapshot(p.observed)
				}
			}
		}
		for name := range strings.FieldsSeq(`config.rbac.v3.Principal.custom config.rbac.v3.Principal.metadata config.rbac.v3.Permission.metadata
			extensions.wasm.v3.PluginConfig.fail_open extensions.filters.http.ext_authz.v3.AuthorizationRequest.allowed_headers
			config.core.v3.HeaderValueOption.append config.route.v3.WeightedCluster.total_weight type.matcher.v3.OrMatcher
			config.common.mutation_rules.v3.HeaderMutation extensions.filters.http.aws_lambda.v3.Config config.cluster.v3.Cluster.dns_refresh_rate`) {
			if !audit.used["envoy."+name] {
				t.Errorf("no version gets %s", name)
			}
		}
		t.Logf("%d types, fields and values", len(audit.used))
	})
}

func TestEnvoyVersionsOfBootstrap(t *testing.T) {
	audit := newVersionAudit(t)
	for minor := latestEnvoy; minor >= int(envoyversion.Oldest); minor-- {
		b := &bootstrap.Bootstrap{
			ID: "a", Node: "n", Token: "t", Ready: "127.0.0.1:1", Agent: bootstrap.Agent{AcceptsReports: true, TLS: true, CASecretPath: "s"},
			Prometheus: bootstrap.Prometheus{CertFile: "c", KeyFile: "k", CAPath: "p"},
			Settings:   bootstrap.Settings{Prometheus: "127.0.0.1:2", Statsd: "udp://127.0.0.1:3", Dogstatsd: "unix:///a", CollectorDir: "/b"},
		}
		switch envoyversion.Minor(minor) { // the oldest versions that work without -envoy-version
		case envoyversion.TrafficReports:
			b.Token = ""
		case envoyversion.HiddenToken:
		default:
			b.Version = envoyversion.Parse(fmt.Sprint("v1.", minor))
		}
		text, err := b.JSON()
		m, unknown := envoytype.New("envoy.config.bootstrap.v3.Bootstrap")
		if err = cmp.Or(err, unknown, envoytype.FillValue(m, json.RawMessage(text))); err != nil {
			t.Fatal(err)
		}
		audit.check(minor, "the bootstrap", namesIn(m))
	}
	if !audit.used["envoy.config.core.v3.Http1ProtocolOptions.ignore_http_11_upgrade"] {
		t.Error("the bootstrap's listeners reject requests that offer TLS")
	}
}
