package endpoint

import (
	"errors"
	"fmt"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/messages/wire"
)

// Errors for rejected auto-config requests. The messages match Consul's.
var (
	errNoNodeName     = errors.New("Cannot generate auto config response without a node name")
	errClaimAssertion = fmt.Errorf("%w: Failed JWT claim assertion", wire.ErrPermissionDenied)
)

// outsideOfText lists the characters that would let an interpolated value break out of its string in an assertion.
const outsideOfText = "`'\"\\ \t\r\n\v\f\u0085\u00a0"

// CheckIntroduction authorizes an auto-config request: the client's identity must satisfy all claim assertions. Their variables ${node},
// ${segment} and ${partition} take their values from the request.
func CheckIntroduction(env *Env, assertions []string, args *wire.AutoConfigRequest, id *authmethod.Identity) error {
	if args.Node == "" {
		return errNoNodeName
	}
	variables := map[string]string{"node": args.Node, "segment": args.Segment, "partition": "default"}
	if args.Partition != "" {
		variables["partition"] = args.Partition
	}
	for _, name := range []string{"node", "segment", "partition"} {
		if strings.ContainsAny(variables[name], outsideOfText) {
			return fmt.Errorf("Invalid request field. %s = %q", name, variables[name])
		}
	}
	for _, text := range assertions {
		ok, err := asserts(env, text, variables, id)
		switch {
		case err != nil:
			return fmt.Errorf("Failed to evaluate claim assertion %q: %w", text, err)
		case !ok:
			return errClaimAssertion
		}
	}
	return nil
}

func asserts(env *Env, text string, variables map[string]string, id *authmethod.Identity) (bool, error) {
	filled, err := fillIn(text, variables)
	if err != nil {
		return false, err
	}
	return selects(env, filled, id)
}

// CheckAssertion validates a configured claim assertion. blank is an identity without values.
func CheckAssertion(text string, blank *authmethod.Identity) error {
	_, err := asserts(&Env{}, text, map[string]string{"node": "fake", "segment": "fake", "partition": "fake"}, blank)
	return err
}
