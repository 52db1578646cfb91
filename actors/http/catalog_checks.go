package http

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"strings"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// adoptCheckIDs uses ID as the CheckID of a catalog registration's checks, as an agent does. It reports false if the two conflict.
func adoptCheckIDs(body []byte, args *wire.RegisterRequest) bool {
	var named struct {
		Check  struct{ ID string }
		Checks []struct{ ID string }
	}
	if json.Unmarshal(body, &named) != nil || len(named.Checks) != len(args.Checks) {
		return false
	}
	for i, n := range append(named.Checks, named.Check) {
		c := args.Check
		if i < len(args.Checks) {
			c = args.Checks[i]
		}
		if c == nil || n.ID == "" {
			continue
		}
		if c.CheckID = cmp.Or(c.CheckID, n.ID); c.CheckID != n.ID {
			return false
		}
	}
	return true
}

// prepareCatalogChecks rejects a check that would replace a different one of the same request, and normalizes the others. It skips nil.
func prepareCatalogChecks(checks ...*wire.HealthCheck) error {
	byID := map[string]*wire.HealthCheck{}
	for _, c := range checks {
		if c == nil {
			continue
		}
		id := cmp.Or(c.CheckID, c.Name)
		normalizeStatus(c)
		if other := byID[identity.Fold(id)]; other != nil && id != "" && !reflect.DeepEqual(c, other) {
			return newError(http.StatusBadRequest, fmt.Sprintf("two checks have the ID %.160q; change one of the IDs", id))
		}
		byID[identity.Fold(id)] = c
	}
	return nil
}

// normalizeStatus gives a status such as "Critical" its full effect, which includes invalidating sessions.
func normalizeStatus(c *wire.HealthCheck) {
	if lower := strings.ToLower(c.Status); wire.ValidStatus(lower) {
		c.Status = lower
	}
}
