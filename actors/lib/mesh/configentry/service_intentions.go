package configentry

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// NormalizeIntentions sets the type and the precedence of the sources of an entry, and sorts them by precedence. No other goroutine
// may have the entry yet.
func NormalizeIntentions(e *wire.ServiceIntentions) {
	e.Sources = slices.DeleteFunc(e.Sources, func(s *api.SourceIntention) bool { return s == nil })
	for _, s := range e.Sources {
		s.Type = cmp.Or(s.Type, api.IntentionSourceConsul)
		s.Precedence = wire.IntentionPrecedence(s.Name, e.Name)
	}
	slices.SortStableFunc(e.Sources, func(a, b *api.SourceIntention) int { return cmp.Compare(b.Precedence, a.Precedence) })
}

func normalizeServiceIntentions(e *api.ServiceIntentionsConfigEntry) {
	NormalizeIntentions(e)
	for _, s := range e.Sources {
		s.Permissions = slices.Clone(s.Permissions) // the entry that this one replaces may share them
		for i, p := range s.Permissions {
			if p != nil && p.HTTP != nil {
				permission, http := *p, *p.HTTP
				http.Methods = upper(http.Methods)
				permission.HTTP, s.Permissions[i] = &http, &permission
			}
		}
	}
}

// NormalizeSources is Normalize for a single-intention change written by a Consul leader. ids says whether all sources have a
// legacy ID; if not, the legacy fields are removed.
func NormalizeSources(e *wire.ServiceIntentions, ids bool) {
	normalizeServiceIntentions(e)
	for _, s := range e.Sources {
		if !ids {
			s.LegacyID, s.LegacyCreateTime, s.LegacyUpdateTime = "", nil, nil
		}
	}
}

func checkServiceIntentions(e *api.ServiceIntentionsConfigEntry) error {
	return checkSources(e, func(s *api.SourceIntention) bool { return s.LegacyID != "" })
}

// CheckSources is Check for a single-intention change written by a Consul leader. With ids, every source must have a legacy ID;
// without it, none may.
func CheckSources(e *wire.ServiceIntentions, ids bool) error {
	if ids && len(e.Meta) > 0 {
		return errors.New("Meta must be omitted for legacy intention writes")
	}
	return checkSources(e, func(*api.SourceIntention) bool { return ids })
}

// checkSources validates all intentions in an entry. hasID reports which were created with a legacy ID.
func checkSources(e *wire.ServiceIntentions, hasID func(*api.SourceIntention) bool) error {
	if e.Name == "" {
		return errNoName
	}
	if err := first(checkWildcard(e.Name), checkTokenRequirement(e.JWT)); err != nil {
		return err
	}
	if len(e.Sources) == 0 {
		return errors.New("At least one source is required")
	}
	seen := map[wire.IntentionSource]bool{}
	for i, s := range e.Sources {
		at := fmt.Sprintf("Sources[%d]", i)
		if err := checkSource(e, s, at, hasID(s)); err != nil {
			return err
		}
		source := sourceOf(s)
		switch {
		case seen[source] && s.Peer != "":
			return fmt.Errorf("%s defines peer(%q) %q more than once", at, s.Peer, s.Name)
		case seen[source]:
			return fmt.Errorf("%s defines %q more than once", at, s.Name)
		}
		seen[source] = true
	}
	return nil
}

func checkWildcard(name string) error {
	if name != wire.WildcardName && strings.Contains(name, wire.WildcardName) {
		return errors.New("Name: wildcard character '*' cannot be used with partial values")
	}
	return nil
}

func checkTokenRequirement(r *api.IntentionJWTRequirement) error {
	if r != nil && slices.ContainsFunc(r.Providers, func(p *api.IntentionJWTProvider) bool { return p == nil || p.Name == "" }) {
		return errors.New("JWT provider name is required")
	}
	return nil
}

func checkSource(e *wire.ServiceIntentions, s *api.SourceIntention, at string, hasID bool) error {
	switch {
	case s.Name == "":
		return fmt.Errorf("%s.Name is required", at)
	case s.SamenessGroup != "":
		return fmt.Errorf("%s.SamenessGroup: Sameness groups are a Consul Enterprise feature. ", at) // with the space, as in Consul
	case checkWildcard(s.Name) != nil:
		return fmt.Errorf("%s.%w", at, checkWildcard(s.Name))
	case strings.Contains(s.Peer, wire.WildcardName):
		return fmt.Errorf("%s.Peer: cannot use wildcard '*' in peer", at)
	case len(s.Description) > maxMetaValue:
		return fmt.Errorf("%s.Description exceeds maximum length %d", at, maxMetaValue)
	}
	if err := checkSourceID(s, at, hasID); err != nil {
		return err
	}
	decides := s.Action == api.IntentionActionAllow || s.Action == api.IntentionActionDeny
	switch {
	case !decides && (hasID || len(s.Permissions) == 0):
		return fmt.Errorf("%s.Action must be set to 'allow' or 'deny'", at)
	case len(s.Permissions) > 0 && s.Action != "":
		return fmt.Errorf("%s.Action must be omitted if Permissions are specified", at)
	case len(s.Permissions) > 0 && e.Name == wire.WildcardName:
		return fmt.Errorf("%s.Permissions cannot be specified on intentions with wildcarded destinations", at)
	case s.Type != api.IntentionSourceConsul:
		return fmt.Errorf("%s.Type must be set to 'consul'", at)
	}
	for i, p := range s.Permissions {
		if err := checkPermission(p, fmt.Sprintf("%s.Permissions[%d]", at, i)); err != nil {
			return err
		}
	}
	return nil
}

// checkSourceID validates the fields that accompany a legacy ID.
func checkSourceID(s *api.SourceIntention, at string, hasID bool) error {
	if !hasID {
		if len(s.LegacyMeta) > 0 {
			return fmt.Errorf("%s.LegacyMeta must be omitted", at)
		}
		s.LegacyMeta = nil
		return nil
	}
	if found := checkMeta(s.LegacyMeta); len(found) > 0 {
		return fmt.Errorf("%s.%s", at, found[0])
	}
	switch {
	case s.Peer != "":
		return fmt.Errorf("%s.Peer cannot be set by legacy intentions", at)
	case s.LegacyCreateTime == nil:
		return fmt.Errorf("%s.LegacyCreateTime must be set", at)
	case s.LegacyUpdateTime == nil:
		return fmt.Errorf("%s.LegacyUpdateTime must be set", at)
	case s.LegacyID == "":
		return fmt.Errorf("%s.LegacyID must be set", at)
	}
	return nil
}

// checkPermission validates one L7 permission.
func checkPermission(p *api.IntentionPermission, at string) error {
	if p == nil || p.Action != api.IntentionActionAllow && p.Action != api.IntentionActionDeny {
		return fmt.Errorf("%s.Action must be set to 'allow' or 'deny'", at)
	}
	at += ".HTTP"
	if p.HTTP == nil {
		return fmt.Errorf("%s is required", at)
	}
	m := httpMatch{at, "."}
	if err := m.checkPath(p.HTTP.PathExact, p.HTTP.PathPrefix, p.HTTP.PathRegex); err != nil {
		return err
	}
	for i, h := range p.HTTP.Header {
		if err := m.checkValue("Header", i, h.Name, h.Regex, headerTests, h.Present, h.Exact != "", h.Regex != "", h.Prefix != "", h.Suffix != "", h.Contains != ""); err != nil {
			return err
		}
	}
	if err := m.checkMethods(p.HTTP.Methods); err != nil {
		return err
	}
	if p.HTTP.PathExact+p.HTTP.PathPrefix+p.HTTP.PathRegex == "" && len(p.HTTP.Header)+len(p.HTTP.Methods) == 0 {
		return fmt.Errorf("%s should not be empty", at)
	}
	return checkTokenRequirement(p.JWT)
}

// jwtProviders returns the names of the JWT providers that intentions need.
func jwtProviders(e *wire.ServiceIntentions) []string {
	names := map[string]bool{}
	add := func(r *api.IntentionJWTRequirement) {
		if r != nil {
			for _, provider := range r.Providers {
				names[provider.Name] = true
			}
		}
	}
	add(e.JWT)
	for _, s := range e.Sources {
		for _, permission := range s.Permissions {
			add(permission.JWT)
		}
	}
	return slices.Sorted(maps.Keys(names))
}

func serviceIntentionsConflicts(stored Stored, _ string, next, _ *wire.ServiceIntentions) error {
	var missing []string
	for _, name := range jwtProviders(orZero(next)) {
		if stored.Entry(api.JWTProvider, name) == nil {
			missing = append(missing, "Referenced JWT Provider does not exist. Provider Name: "+name)
		}
	}
	return wire.ListErrors(missing)
}
