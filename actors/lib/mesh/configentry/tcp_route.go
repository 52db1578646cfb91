package configentry

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/consul/api"
)

func normalizeTCPRoute(e *api.TCPRouteConfigEntry) { normalizeParents(e.Parents) }

func normalizeParents(parents []api.ResourceReference) {
	for i := range parents {
		parents[i].Kind = cmp.Or(parents[i].Kind, api.APIGateway)
	}
}

func checkTCPRoute(e *api.TCPRouteConfigEntry) error {
	if len(e.Services) > 1 {
		return errors.New("tcp-route currently only supports one service")
	}
	return checkParents(e.Parents)
}

// checkParents validates a route's parent gateways.
func checkParents(parents []api.ResourceReference) error {
	for i, p := range parents {
		switch {
		case p.Kind != api.APIGateway:
			return fmt.Errorf("unsupported parent kind: %q, must be 'api-gateway'", p.Kind)
		case slices.Contains(parents[:i], p):
			return errors.New("route parents must be unique")
		}
	}
	return nil
}

func tcpRouteStatus(e *api.TCPRouteConfigEntry) *api.ConfigEntryStatus { return &e.Status }
