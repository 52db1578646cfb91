package migration

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/cmd/consul/version"
)

// enforcedKinds are the config entries with settings that earlier versions skipped, and that proxies now enforce or refuse traffic for.
// proxy-defaults comes before service-defaults, which inherits its protocol.
var enforcedKinds = []string{api.ProxyDefaults, api.ServiceDefaults, api.APIGateway, api.HTTPRoute}

// enforcedEntry has the relevant fields of all those kinds.
type enforcedEntry struct {
	Name, Protocol string
	Config         struct {
		Protocol       string
		PublicListener string `json:"envoy_public_listener_json"`
	}
	EnvoyExtensions []api.EnvoyExtension

	Listeners []api.APIGatewayListener

	Rules []struct {
		Filters  accessFilters
		Services []struct{ Filters accessFilters }
	}
	Status api.ConfigEntryStatus
}

type accessFilters struct{ JWT *struct{} }

// reportEnforced reports the entries whose traffic can be refused after the upgrade. It returns the kinds that have such entries.
func reportEnforced(c *cluster, byKind map[string][]json.RawMessage) map[string]bool {
	affected, protocol := map[string]bool{}, "tcp"
	for _, kind := range enforcedKinds {
		before := len(c.findings)
		for _, text := range byKind[kind] {
			var e enforcedEntry
			if err := json.Unmarshal(text, &e); err != nil {
				c.add(Unchecked, kind+" "+e.Name, "the entry cannot be read: "+err.Error(), "check its extensions and JWT settings by hand")
				continue
			}
			switch subject := kind + " " + e.Name; kind {
			case api.ProxyDefaults:
				protocol = cmp.Or(e.Config.Protocol, protocol)
				reportExtensions(c, subject, &e, false)
			case api.ServiceDefaults:
				reportExtensions(c, subject, &e, strings.EqualFold(cmp.Or(e.Protocol, protocol), "tcp"))
			case api.APIGateway:
				reportGateway(c, subject, &e)
			default:
				reportRoute(c, subject, &e)
			}
		}
		affected[kind] = len(c.findings) > before
	}
	reportInvalidRoutes(c, byKind, affected)
	reportGatewayChains(c, byKind, affected)
	reportFailover(c, byKind, affected)
	if !c.allCurrent() {
		reportProxyChecks(c, byKind, affected)
	}
	return affected
}

// warn adds a finding that cuts traffic depending on something that config entries do not show, such as the kind of proxy.
func (c *cluster) warn(subject, effect, advice string) {
	c.mayRefuse = true
	c.add(Differs, subject, effect, advice)
}

// reportVersionConstraint reports an extension that its ConsulVersion turns on or off, and returns whether the extension will apply.
func reportVersionConstraint(c *cluster, entry string, x api.EnvoyExtension) (applies bool) {
	applies, err := extension.Fits(version.Compat, x.ConsulVersion)
	if err != nil {
		return true // proxies treat it as an extension that cannot be applied
	}
	subject := fmt.Sprintf("%s: ConsulVersion %q of extension %s", entry, x.ConsulVersion, x.Name)
	reported := "agents will report version " + version.Compat
	matched, err := extension.Fits(c.version, x.ConsulVersion)
	switch matched = matched || err != nil; {
	case applies && !matched:
		c.warn(subject, reported+", so proxies start to apply the extension", "check that it is meant for these proxies")
	case !applies:
		outcome := Differs
		if x.Required && matched {
			outcome = Blocks
		}
		c.add(outcome, subject, reported+", so proxies skip the extension", "widen or remove the constraint, or remove the extension")
	}
	return applies
}

func reportExtensions(c *cluster, entry string, e *enforcedEntry, tcp bool) {
	const useEnvoy = "run `consul connect envoy` for the services that it applies to, or remove the setting"
	if e.Config.PublicListener != "" {
		c.warn(entry+": envoy_public_listener_json", "a built-in proxy refuses inbound traffic instead of ignoring the custom listener", useEnvoy)
	}
	for _, x := range e.EnvoyExtensions {
		if !reportVersionConstraint(c, entry, x) {
			continue
		}
		subject, scope := entry+": required extension "+x.Name, extension.ScopeOf(x.Name, x.Arguments)
		switch {
		case !x.Required, x.Name == api.BuiltinOTELAccessLoggingExtension, x.Name == api.BuiltinAWSLambdaExtension:
		case x.Name == api.BuiltinExtProcExtension:
			c.add(Blocks, subject, "no proxy can apply it, so the listeners of its direction refuse traffic", "remove the extension")
		case x.Name == api.BuiltinExtAuthzExtension:
			c.warn(subject, "built-in proxies now enforce it too. Traffic is refused where it cannot be applied, such as an HttpService on TCP or a service behind a terminating gateway",
				"check that the authorization service is reachable and allows the traffic")
		case x.Name == api.BuiltinLuaExtension && tcp && scope.Inbound && scope.ProxyType == string(api.ServiceKindConnectProxy):
			c.add(Blocks, subject, "it cannot filter a tcp service, so the inbound listener refuses traffic", "give the service an HTTP protocol and run Envoy, or remove the extension")
		default:
			c.warn(subject, "a built-in proxy refuses the traffic instead of skipping the extension. So does Envoy if an inbound extension is for another protocol than the service's. "+
				"A terminating gateway refuses the traffic of a service with inbound Lua or Wasm", useEnvoy)
		}
	}
}

func reportGateway(c *cluster, entry string, e *enforcedEntry) {
	var jwt []string
	for _, l := range e.Listeners {
		if l.Default != nil && l.Default.JWT != nil || l.Override != nil && l.Override.JWT != nil {
			jwt = append(jwt, l.Name)
		}
	}
	if len(jwt) > 0 {
		c.warn(entry+": JWT policies on the listeners "+some(jwt), jwtEffect, jwtAdvice)
	}
}

const (
	jwtEffect = "requests without a valid JWT get 403, as do other spellings of the rule's path, method or headers. All get 503 if the jwt-provider is missing"
	jwtAdvice = "check that the jwt-provider exists, and that clients send its JWTs. " +
		"A rule without the JWT gets 503 if its service splits, redirects or fails over to a service behind the JWT"
)

func reportRoute(c *cluster, entry string, e *enforcedEntry) {
	for _, condition := range e.Status.Conditions {
		if condition.Type == "Accepted" && condition.Status == api.ConditionStatusFalse {
			c.add(Blocks, entry+": not Accepted", fmt.Sprintf("the requests that it matches get 503 instead of reaching another route (%s)", condition.Message), "correct or delete the route")
		}
	}
	for _, rule := range e.Rules {
		if rule.Filters.JWT != nil || slices.ContainsFunc(rule.Services, func(s struct{ Filters accessFilters }) bool { return s.Filters.JWT != nil }) {
			c.warn(entry+": JWT filters", jwtEffect, jwtAdvice)
			return
		}
	}
}
