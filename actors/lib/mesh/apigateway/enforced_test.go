package apigateway

import (
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestEnforcedCondition(t *testing.T) {
	jwt := &api.APIGatewayPolicy{JWT: &api.APIGatewayJWTRequirement{Providers: []*api.APIGatewayJWTProvider{{Name: "idp"}}}}
	entries := Entries{
		Gateways:   []*api.APIGatewayConfigEntry{{Name: "gw", Listeners: []api.APIGatewayListener{{Name: "web", Protocol: "http", Default: jwt}}}},
		HTTPRoutes: []*api.HTTPRouteConfigEntry{{Name: "r", Parents: []api.ResourceReference{{Name: "gw"}}, Rules: []api.HTTPRouteRule{{Services: []api.HTTPService{{Name: "a"}}}}}},
		Protocol:   func(string) (string, error) { return "http", nil },
	}
	const cause = ` refuses traffic: jwt-provider "idp": the config entry does not exist`
	for provider, want := range map[*api.JWTProviderConfigEntry][]string{
		nil: {`listener "web"` + cause, "rule 0" + cause},
		{JSONWebKeySet: &api.JSONWebKeySet{Remote: &api.RemoteJWKS{}}}: nil,
	} {
		entries.Provider = func(string) *api.JWTProviderConfigEntry { return provider }
		result := Bind(entries)
		var got []string
		for _, c := range slices.Concat(result.Conditions[Reference{Kind: api.APIGateway, Name: "gw"}], result.Conditions[Reference{Kind: api.HTTPRoute, Name: "r"}]) {
			if c.Type == "Enforced" && c.Status == api.ConditionStatusFalse {
				got = append(got, c.Message)
			}
		}
		if !slices.Equal(got, want) || len(result.Bound[0].Listeners[0].Routes) != 1 {
			t.Errorf("got %q, want %q; the route must stay bound: %+v", got, want, result.Bound[0])
		}
	}
}
