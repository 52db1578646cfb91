package envoy

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// JWTs are checked in two steps. The jwt_authn filter verifies any that it finds and stores their claims as metadata, but denies
// nothing. The RBAC rules then require that metadata.

const jwtFilter = "envoy.filters.http.jwt_authn"

// payloadKey returns the metadata key for the claims of a provider's JWTs.
func payloadKey(provider string) string { return "jwt_payload_" + provider }

// jwt returns the condition that a request has a JWT from one of the providers, with the required claims. An unknown provider
// matches nothing.
func (r *rules) jwt(l logic, required *api.IntentionJWTRequirement) fields {
	var any []fields
	for _, p := range required.Providers {
		known := r.jwtProviders[p.Name]
		if known == nil {
			continue
		}
		conditions := []fields{claim(payloadKey(p.Name), []string{"iss"}, known.Issuer)}
		var claims []fields
		for _, c := range p.VerifyClaims {
			c = cmp.Or(c, &api.IntentionJWTClaimVerification{}) // null in a config entry; no JWT satisfies it
			claims = append(claims, claim(payloadKey(p.Name), c.Path, c.Value))
		}
		if len(claims) > 0 {
			conditions = append(conditions, l.all(claims...))
		}
		any = append(any, l.all(conditions...))
	}
	if len(any) == 0 {
		return l.except(anything)
	}
	return l.one(any...)
}

// claim returns the condition that the claim at a path has a value.
func claim(note string, path []string, value string) fields {
	keys := []fields{{"key": note}}
	for _, p := range path {
		keys = append(keys, fields{"key": p})
	}
	return fields{"sourced_metadata": fields{"metadata_matcher": fields{
		"filter": jwtFilter, "path": keys, "value": fields{"string_match": fields{"exact": value}},
	}}}
}

// providersOf returns the names of the JWT providers that intentions require, sorted.
func providersOf(list []*wire.Intention) []string {
	names := map[string]bool{}
	note := func(required *api.IntentionJWTRequirement) {
		if required != nil {
			for _, p := range required.Providers {
				names[p.Name] = true
			}
		}
	}
	for _, in := range list {
		note(in.JWT)
		for _, p := range in.Permissions {
			note(p.JWT)
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// jwtAuthn returns the configuration of the jwt_authn filter, or nil if no provider is usable.
func jwtAuthn(names []string, known map[string]*api.JWTProviderConfigEntry) (fields, error) {
	providers := fields{}
	var all []fields
	var errs []error
	for _, name := range names {
		p := known[name]
		if p == nil {
			errs = append(errs, fmt.Errorf("an intention requires a JWT from the provider %q, which has no %s config entry", name, api.JWTProvider))
			continue
		}
		provider, err := providerOf(p)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s %q: %w", api.JWTProvider, name, err))
			continue
		}
		providers[name] = provider
		all = append(all, fields{"requires_any": fields{"requirements": []fields{{"provider_name": name}, {"allow_missing_or_failed": fields{}}}}})
	}
	if len(all) == 0 {
		return nil, errors.Join(errs...)
	}
	requires := all[0]
	if len(all) > 1 {
		requires = fields{"requires_all": fields{"requirements": all}}
	}
	return fields{"providers": providers, "rules": []fields{{"match": fields{"prefix": "/"}, "requires": requires}}}, errors.Join(errs...)
}

// defaultClockSkew is the stored value for entries without ClockSkewSeconds. As in Consul, Envoy's own default then applies.
const defaultClockSkew = 30

func providerOf(p *api.JWTProviderConfigEntry) (fields, error) {
	provider := fields{"issuer": p.Issuer, "audiences": p.Audiences, "payload_in_metadata": payloadKey(p.Name)}
	if p.ClockSkewSeconds != 0 && p.ClockSkewSeconds != defaultClockSkew {
		provider["clock_skew_seconds"] = p.ClockSkewSeconds
	}
	if p.CacheConfig != nil && p.CacheConfig.Size > 0 {
		provider["jwt_cache_config"] = fields{"jwt_cache_size": p.CacheConfig.Size}
	}
	if f := p.Forwarding; f != nil {
		provider["forward_payload_header"], provider["pad_forward_payload_header"] = f.HeaderName, f.PadForwardPayloadHeader
	}
	var headers []fields
	var parameters, cookies []string
	for _, l := range p.Locations {
		switch {
		case l.Header != nil:
			provider["forward"] = l.Header.Forward
			headers = append(headers, fields{"name": l.Header.Name, "value_prefix": l.Header.ValuePrefix})
		case l.QueryParam != nil:
			parameters = append(parameters, l.QueryParam.Name)
		case l.Cookie != nil:
			cookies = append(cookies, l.Cookie.Name)
		}
	}
	provider["from_headers"], provider["from_params"], provider["from_cookies"] = headers, parameters, cookies
	switch keys := p.JSONWebKeySet; {
	case keys != nil && keys.Local != nil && keys.Local.JWKS != "":
		text, err := base64.StdEncoding.DecodeString(keys.Local.JWKS)
		if err != nil {
			return nil, fmt.Errorf("JSONWebKeySet.Local.JWKS: %w", err)
		}
		provider["local_jwks"] = fields{"inline_string": string(text)}
	case keys != nil && keys.Local != nil:
		provider["local_jwks"] = fields{"filename": keys.Local.Filename}
	case keys != nil && keys.Remote != nil:
		provider["remote_jwks"] = remoteJWKS(p.Name, keys.Remote)
	default:
		return nil, errors.New("the JWT provider has no JSONWebKeySet")
	}
	return provider, nil
}

func jwksClusterName(provider string) string { return "jwks_cluster_" + provider }

// defaultJWKSTimeout is how long Envoy waits for a JWKS if the provider has no RequestTimeoutMs.
const defaultJWKSTimeout = 10 * time.Second

func remoteJWKS(provider string, r *api.RemoteJWKS) fields {
	timeout := time.Duration(r.RequestTimeoutMs) * time.Millisecond
	if timeout <= 0 {
		timeout = defaultJWKSTimeout
	}
	keys := fields{
		"http_uri":    fields{"uri": r.URI, "cluster": jwksClusterName(provider), "timeout": seconds(timeout)},
		"async_fetch": fields{"fast_listener": true}, // otherwise a hung key server delays the whole listener, and its new intentions
	}
	if r.CacheDuration > 0 {
		keys["cache_duration"] = seconds(r.CacheDuration)
	}
	if retry := r.RetryPolicy; retry != nil {
		policy := fields{"num_retries": retry.NumRetries}
		if b := retry.RetryPolicyBackOff; b != nil && b.BaseInterval > 0 {
			backoff := fields{"base_interval": seconds(b.BaseInterval)}
			if b.MaxInterval > 0 {
				backoff["max_interval"] = seconds(b.MaxInterval)
			}
			policy["retry_back_off"] = backoff
		}
		keys["retry_policy"] = policy
	}
	return keys
}

// seconds formats a duration for protobuf JSON.
func seconds(d time.Duration) string {
	return strings.TrimRight(strings.TrimRight(strconv.FormatFloat(d.Seconds(), 'f', 9, 64), "0"), ".") + "s"
}
