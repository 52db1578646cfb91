package config

import (
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/hashicorp/consul/api/watch"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/rules/watchplan"
	"github.com/actor-consul/consul/messages"
)

// Errors for watches, with Consul's texts.
var (
	errWatchHandler  = errors.New("Must define a watch handler")
	errWatchHandlers = errors.New("Only one watch handler allowed")
	errWatchScript   = errors.New("Watch handler must be a string")
	errWatchArgs     = errors.New("Watch args must be a list of strings")
)

// watches checks the watches and their handlers.
func (r *resolver) watches() {
	if len(r.Watches) > 0 && len(r.HTTPListeners) == 0 && len(r.HTTPSListeners) == 0 {
		r.bad("watches", "need HTTP or HTTPS: set ports.http or ports.https")
	}
	for i, params := range r.Watches {
		w, err := newWatch(maps.Clone(params))
		if err != nil {
			r.bad("watches", "[%d]: %v", i, err)
			continue
		}
		if w.Script != "" {
			r.warn("watches", "watches[%d]: \"handler\" is deprecated: use \"args\"", i)
		}
		r.Handlers = append(r.Handlers, w)
	}
}

// newWatch reads a watch. It changes params.
func newWatch(params map[string]any) (*messages.Watch, error) {
	w := &messages.Watch{}
	handler, hasScript := params["handler"]
	args, hasArgs := params["args"]
	kind, hasKind := params["handler_type"]
	if hasKind && kind != "http" && kind != "script" {
		return nil, fmt.Errorf("Handler type '%v' not recognized", kind)
	}
	isHTTP := kind == "http"
	switch {
	case hasScript && hasArgs, isHTTP && (hasScript || hasArgs):
		return nil, errWatchHandlers
	case !hasScript && !hasArgs && !isHTTP:
		return nil, errWatchHandler
	}
	if name, _ := params["type"].(string); strings.HasPrefix(name, "connect_") {
		return nil, fmt.Errorf("Watch type %s is not allowed in agent config", name)
	}
	delete(params, "handler")
	delete(params, "args")
	plan, err := watchplan.Parse(maps.Clone(params))
	if err != nil {
		return nil, err
	}
	if w.Script, _ = handler.(string); hasScript && w.Script == "" {
		return nil, errWatchScript
	}
	if hasArgs {
		if w.Args = programOf(args); len(w.Args) == 0 {
			return nil, errWatchArgs
		}
	}
	if c, ok := plan.Exempt["http_handler_config"].(*watch.HttpHandlerConfig); ok {
		w.Request = &messages.WatchRequest{Method: c.Method, URL: c.Path, Header: c.Header, Timeout: c.Timeout, TLSSkipVerify: c.TLSSkipVerify}
	}
	delete(params, "handler_type")
	delete(params, "http_handler_config")
	w.Query = params
	return w, nil
}

// programOf returns the program and the arguments of a handler, or nil if args is not a list of
// texts. A single text is a program.
func programOf(args any) []string {
	if program, ok := args.(string); ok {
		return []string{program}
	}
	list, _ := args.([]any)
	program := make([]string, len(list))
	for i := range list {
		text, ok := list[i].(string)
		if !ok {
			return nil
		}
		program[i] = text
	}
	return program
}

// entries checks the config entries that the first leader writes.
func (r *resolver) entries() {
	for i, raw := range r.ConfigEntries.Bootstrap {
		e, err := configentry.Decode(raw)
		if err == nil && e.GetName() == "" {
			err = errors.New("Name is required")
		}
		if err != nil {
			r.bad("config_entries.bootstrap", "[%d]: %v", i, err)
			continue
		}
		r.BootstrapEntries = append(r.BootstrapEntries, e)
	}
}
