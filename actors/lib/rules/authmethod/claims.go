package authmethod

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/go-jose/go-jose/v4/jwt"
)

// readClaims returns the claims of a token whose signature has been verified: those that every token may have,
// and all.
func readClaims(token *jwt.JSONWebToken) (*jwt.Claims, map[string]any, error) {
	claims, all := new(jwt.Claims), map[string]any{}
	var text json.RawMessage
	if err := token.UnsafeClaimsWithoutVerification(claims, &all, &text); err != nil { // it refuses claims that come twice
		return nil, nil, err
	}
	exact := json.NewDecoder(bytes.NewReader(text))
	exact.UseNumber() // a float64 would give the same identity to users whose long numbers differ in the last digit
	return claims, all, exact.Decode(&all)
}

// Identity returns the identity that verified claims describe. A claim that is null is missing.
func (c *JWT) Identity(claims map[string]any) (*Identity, error) {
	return c.identity(&claimReader{sources: []UserClaims{claims}})
}

// claimReader looks up mapped claims, and records which ones are absent or unreadable.
type claimReader struct {
	sources []UserClaims // in order of precedence
	failure string       // why a further source could not be read, if any

	unreadable map[string]string
	absent     []string
}

const reasonDistributed = "the provider sent a reference instead of the claim, as Entra ID does above 200 groups; " +
	"make it send only the application's groups, or use app roles"

// read returns the claim that is mapped to a field, or nil.
func (r *claimReader) read(claim, field string) any {
	for _, source := range r.sources {
		if isDistributed(source, claim) { // a value beside the reference may be incomplete
			r.unreadable[field] = reasonDistributed
			return nil
		}
		if value := find(source, claim); value != nil {
			return value
		}
	}
	if r.failure != "" {
		r.unreadable[field] = r.failure
	} else {
		r.absent = append(r.absent, claim)
	}
	return nil
}

// isDistributed reports whether the issuer refers to another source for a claim: with _claim_names (OpenID Connect Core, section 5.6.2),
// or with Entra ID's hasgroups.
func isDistributed(claims UserClaims, claim string) bool {
	if path, pointer := strings.CutPrefix(claim, "/"); pointer {
		top, _, _ := strings.Cut(path, "/")
		claim = "/" + top
	}
	names, _ := claims["_claim_names"].(map[string]any)
	hasGroups, _ := textOf(claims["hasgroups"])
	return find(names, claim) != nil || hasGroups == "true" && strings.TrimPrefix(claim, "/") == "groups"
}

func (c *JWT) identity(claims *claimReader) (*Identity, error) {
	claims.unreadable = map[string]string{}
	values, lists := map[string]string{}, map[string][]string{}
	for claim, name := range c.ClaimMappings {
		value := claims.read(claim, "value."+name)
		if value == nil {
			continue
		}
		text, ok := textOf(value)
		if !ok {
			return nil, fmt.Errorf("error converting claim '%s' to string from unknown type %T", claim, value)
		}
		values[name] = text
	}
	for claim, name := range c.ListClaimMappings {
		value := claims.read(claim, "list."+name)
		if value == nil {
			continue
		}
		items, ok := value.([]any)
		if !ok {
			items = []any{value} // some issuers send a list of one item like this
		}
		lists[name] = []string{}
		for _, item := range items {
			text, ok := textOf(item)
			if !ok {
				return nil, fmt.Errorf("%q list claim could not be converted to string list", claim)
			}
			if text != "" {
				lists[name] = append(lists[name], text)
			}
		}
	}
	id := claimIdentity(values, lists)
	slices.Sort(claims.absent)
	id.Unreadable, id.Absent = claims.unreadable, slices.Compact(claims.absent)
	return id, nil
}

// find returns a claim. Its name may be a JSON pointer, such as /env/name (RFC 6901).
func find(claims map[string]any, claim string) any {
	path, pointer := strings.CutPrefix(claim, "/")
	if !pointer {
		return claims[claim]
	}
	var value any = claims
	for part := range strings.SplitSeq(path, "/") {
		part = strings.ReplaceAll(strings.ReplaceAll(part, "~1", "/"), "~0", "~")
		switch v := value.(type) {
		case map[string]any:
			value = v[part]
		case []any:
			i, err := strconv.Atoi(part)
			if err != nil || i < 0 || i >= len(v) {
				return nil
			}
			value = v[i]
		default:
			return nil
		}
	}
	return value
}

// textOf returns a text, a number or a boolean as text. Numbers lose their fraction, as in Consul. Those that
// are too large for that are not converted.
func textOf(value any) (string, bool) {
	switch v := value.(type) {
	case string:
		return v, true
	case bool:
		return strconv.FormatBool(v), true
	case json.Number:
		if !strings.ContainsAny(v.String(), ".eE") {
			return v.String(), true
		}
		f, err := v.Float64()
		return strconv.FormatInt(int64(f), 10), err == nil && math.Abs(f) < 1<<53
	default:
		return "", false
	}
}
