package proxy

import (
	"errors"
	"fmt"
	"strings"
)

// RefusalMark is part of every error that Refusal returns. The HTTP API has these errors only as strings.
const RefusalMark = " refuses traffic: "

// RefusedText is the body of the 503 response from a listener or route that cannot enforce its configuration. It omits the cause,
// which is for operators only.
const RefusedText = "configuration cannot be enforced"

// RejectedByEnvoy is Envoy's own message about a resource that it has rejected. It can quote the configuration.
type RejectedByEnvoy string

// Error implements error.
func (e RejectedByEnvoy) Error() string {
	return "the configuration was rejected by Envoy: " + string(e)
}

type refusal struct{ error }

// Unwrap implements the interface of errors.Is.
func (r refusal) Unwrap() error { return r.error }

// Refusal returns the error that tells operators why a listener or route refuses traffic.
func Refusal(what string, cause error) error {
	return refusal{fmt.Errorf("%s%s%w", what, RefusalMark, cause)}
}

// Refusals returns the first line of each Refusal among joined errors, without Envoy's own message.
func Refusals(err error) (lines []string) {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, one := range joined.Unwrap() {
			lines = append(lines, Refusals(one)...)
		}
		return lines
	}
	if !errors.As(err, new(refusal)) {
		return nil
	}
	line := err.Error()
	if message, ok := errors.AsType[RejectedByEnvoy](err); ok {
		line = strings.TrimSuffix(line, ": "+string(message))
	}
	line, _, _ = strings.Cut(line, "\n")
	return []string{line}
}
