package wire

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"time"
)

// CheckType is a check as users write it: what is probed, how often, and what the
// results mean. Its JSON is a part of that of a ServiceDefinition.
type CheckType struct {
	CheckID string `json:",omitempty"`
	Name    string `json:",omitempty"`
	Status  string `json:",omitempty"` // the state to begin with
	Notes   string `json:",omitempty"`

	ScriptArgs             []string            `json:",omitempty" secret:"args"`
	HTTP                   string              `json:",omitempty" secret:"url"`
	H2PING                 string              `json:",omitempty"`
	H2PingUseTLS           bool                // without it in JSON, TLS is used
	Header                 map[string][]string `json:",omitempty" secret:"text"`
	Method                 string              `json:",omitempty"`
	Body                   string              `json:",omitempty" secret:"text"`
	DisableRedirects       bool                `json:",omitempty"`
	TCP                    string              `json:",omitempty"`
	TCPUseTLS              bool                `json:",omitempty"`
	UDP                    string              `json:",omitempty"`
	Interval               time.Duration       `json:",omitempty"`
	AliasNode              string              `json:",omitempty"`
	AliasService           string              `json:",omitempty"`
	DockerContainerID      string              `json:",omitempty"`
	Shell                  string              `json:",omitempty"`
	GRPC                   string              `json:",omitempty"`
	GRPCUseTLS             bool                `json:",omitempty"`
	OSService              string              `json:",omitempty"`
	TLSServerName          string              `json:",omitempty"`
	TLSSkipVerify          bool                `json:",omitempty"`
	Timeout                time.Duration       `json:",omitempty"`
	TTL                    time.Duration       `json:",omitempty"`
	SuccessBeforePassing   int                 `json:",omitempty"`
	FailuresBeforeWarning  int                 `json:",omitempty"`
	FailuresBeforeCritical int                 `json:",omitempty"`

	// Consul does not have these fields. They stay on the agent: the catalog's entry for a check omits them.
	PassingStatuses []int  `json:",omitempty" codec:",omitempty"` // replaces 2xx
	WarningStatuses []int  `json:",omitempty" codec:",omitempty"` // replaces 429
	BodyContains    string `json:",omitempty" codec:",omitempty" secret:"text"`
	TLSCAFile       string `json:",omitempty" codec:",omitempty"`
	TLSCertFile     string `json:",omitempty" codec:",omitempty"`
	TLSKeyFile      string `json:",omitempty" codec:",omitempty"`

	ProxyHTTP string `json:",omitempty" secret:"url"`
	ProxyGRPC string `json:",omitempty"`

	// DeregisterCriticalServiceAfter is how long the check may be critical before
	// the agent deregisters its service; 0 means for ever.
	DeregisterCriticalServiceAfter time.Duration `json:",omitempty"`
	OutputMaxSize                  int           `json:",omitempty"`
}

// checkTypes has one row for each type of check. Type, Validate and RunsProgram are
// derived from it. A stored check that has the fields of several types is of the first one in
// this order, which is Consul's.
var checkTypes = []struct {
	name        string
	isSet       func(c *CheckType) bool // the check has the fields of this type
	schedule    schedule
	runsProgram bool // one that the check names
}{
	{name: "grpc", isSet: func(c *CheckType) bool { return c.GRPC != "" }, schedule: everyInterval},
	{name: "http", isSet: func(c *CheckType) bool { return c.HTTP != "" }, schedule: everyInterval},
	{name: "ttl", isSet: func(c *CheckType) bool { return c.TTL > 0 }, schedule: untilTTL},
	{name: "tcp", isSet: func(c *CheckType) bool { return c.TCP != "" }, schedule: everyInterval},
	{name: "udp", isSet: func(c *CheckType) bool { return c.UDP != "" }, schedule: everyInterval},
	{name: "alias", isSet: func(c *CheckType) bool { return c.AliasNode != "" || c.AliasService != "" }, schedule: onChange},
	{name: "docker", isSet: func(c *CheckType) bool { return len(c.ScriptArgs) > 0 && c.DockerContainerID != "" }, schedule: everyInterval, runsProgram: true},
	{name: "script", isSet: func(c *CheckType) bool { return len(c.ScriptArgs) > 0 }, schedule: everyInterval, runsProgram: true},
	{name: "h2ping", isSet: func(c *CheckType) bool { return c.H2PING != "" }, schedule: everyInterval},
	{name: "os_service", isSet: func(c *CheckType) bool { return c.OSService != "" }, schedule: everyInterval},
}

// A schedule says when a check gets results, and so which time it must have.
type schedule int

const (
	everyInterval schedule = iota // the agent probes: the check must have an Interval
	untilTTL                      // the service reports: the check must have a TTL
	onChange                      // the check follows other checks: it must have no TTL
)

// CheckTypes returns the names of all types of checks.
func CheckTypes() []string {
	names := make([]string, len(checkTypes))
	for i, t := range checkTypes {
		names[i] = t.name
	}
	return names
}

// The errors of CheckType.Validate. Clients match the texts.
var (
	errIntervalAndTTL = errors.New("Interval and TTL cannot both be specified")
	errNoInterval     = errors.New("Interval must be > 0 for Script, HTTP, H2PING, TCP, UDP or OSService checks")
	errAliasInterval  = errors.New("Interval cannot be set for Alias checks")
	errAliasTTL       = errors.New("TTL must be not be set for Alias checks")
	errNoTTL          = errors.New("TTL must be > 0 for TTL checks")
	errOutputMaxSize  = errors.New("MaxOutputMaxSize must be positive")
	errWarnsTooLate   = errors.New("FailuresBeforeWarning can't be higher than FailuresBeforeCritical")
)

// Empty reports whether no field is set.
func (c *CheckType) Empty() bool { return reflect.DeepEqual(c, &CheckType{}) }

// Validate returns an error when the check has no type, or lacks the time that its type
// needs, or has fields that exclude each other.
func (c *CheckType) Validate() error {
	repeats, alias := c.hasSchedule(everyInterval), c.hasSchedule(onChange)
	switch {
	case c.Interval > 0 && c.TTL > 0:
		return errIntervalAndTTL
	case repeats && c.Interval <= 0:
		return errNoInterval
	case repeats && alias:
		return errAliasInterval
	case alias && c.TTL > 0:
		return errAliasTTL
	case !repeats && !alias && c.TTL <= 0:
		return errNoTTL
	case c.OutputMaxSize < 0:
		return errOutputMaxSize
	case c.FailuresBeforeWarning > c.FailuresBeforeCritical:
		return errWarnsTooLate
	default:
		return cmp.Or(c.validateTarget(), c.validateResponseRules(), c.validateTLSFiles())
	}
}

// validateTarget rejects a target that the check would never probe.
func (c *CheckType) validateTarget() error {
	var types []string
	for _, t := range checkTypes {
		if t.isSet(c) && (t.name != "script" || c.DockerContainerID == "") {
			types = append(types, t.name)
		}
	}
	switch {
	case len(types) > 1:
		return fmt.Errorf("the check has several types (%s), but can run only one; define a check for each", strings.Join(types, ", "))
	case c.DockerContainerID != "" && len(c.ScriptArgs) == 0:
		return errors.New("DockerContainerID requires Args, the command to run in the container")
	default:
		return nil
	}
}

// hasSchedule reports whether the check has the fields of a type with the schedule.
func (c *CheckType) hasSchedule(s schedule) bool {
	for _, t := range checkTypes {
		if t.schedule == s && t.isSet(c) {
			return true
		}
	}
	return false
}

// Type returns the name of the check's type; empty: it has none. As in Consul, a script
// is recognised without an interval, too.
func (c *CheckType) Type() string { return c.typeName("script") }

// typeName returns the name of the first type whose fields are set. A type that must have
// an interval counts only with one, except for the type called untimed.
func (c *CheckType) typeName(untimed string) string {
	for _, t := range checkTypes {
		if t.isSet(c) && (t.schedule != everyInterval || c.Interval > 0 || t.name == untimed) {
			return t.name
		}
	}
	return ""
}

// RunsProgram reports whether the check runs a program on this machine or in a
// container. An agent runs such checks only when its configuration allows them.
func (c *CheckType) RunsProgram() bool {
	if c == nil {
		return false
	}
	for _, t := range checkTypes {
		if t.runsProgram && t.isSet(c) {
			return true
		}
	}
	return false
}

// ShellCommand returns the command that has a shell run a line. An empty shell means that of
// the system: /bin/sh, or cmd.exe on Windows.
func ShellCommand(shell, line string) []string {
	if shell == "" && runtime.GOOS == "windows" {
		return []string{"cmd.exe", "/c", line}
	}
	return []string{cmp.Or(shell, "/bin/sh"), "-c", line}
}
