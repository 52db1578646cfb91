package extension

import (
	"fmt"
	"strings"
)

// Lambda routes a service's requests to an AWS Lambda function.
type Lambda struct {
	ARN                string
	PayloadPassthrough bool
	InvocationMode     string // synchronous, the default, or asynchronous
}

func (l *Lambda) check() (found []string) {
	if l.ARN == "" {
		found = append(found, "ARN is required")
	}
	if mode := strings.ToLower(l.InvocationMode); mode != "" && mode != "synchronous" && mode != "asynchronous" {
		found = append(found, fmt.Sprintf(`invalid InvocationMode %q: expected "synchronous" or "asynchronous"`, l.InvocationMode))
	}
	return found
}

// Region returns the function's region. As in Consul, an entry with an invalid ARN is stored, and fails only when a proxy applies it.
func (l *Lambda) Region() (string, error) {
	parts := strings.Split(l.ARN, ":") // arn:aws:lambda:REGION:ACCOUNT:function:NAME
	if len(parts) < 7 || parts[0] != "arn" || parts[2] != "lambda" || parts[5] != "function" {
		return "", fmt.Errorf("invalid ARN %q: expected arn:aws:lambda:REGION:ACCOUNT:function:NAME", l.ARN)
	}
	return parts[3], nil
}
