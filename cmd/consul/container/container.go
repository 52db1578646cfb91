// Package container does the work of the entry point script of Consul's container image, so that our image needs no shell.
package container

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/config"
)

// The folders of our container image, which are those of Consul's.
const (
	containerDataDir   = "/consul/data"
	containerConfigDir = "/consul/config"
)

// addressOfInterface is a template for the first address of an interface, IPv4 before IPv6. GetInterfaceIP would leave out
// those of the loopback interface.
const addressOfInterface = `{{ GetAllInterfaces | include "name" "^%s$" | exclude "flags" "link-local unicast" | sort "type" | limit 1 | attr "address" }}`

// Args returns the arguments with which the program runs in a container. The image sets CONSUL_CONTAINER. The
// command `agent` then gets the folders, and reads the variables, that it has in Consul's image, so that Compose files
// and the like go on working. Flags of the user come last and win.
func Args(args []string, env func(string) string) []string {
	if env("CONSUL_CONTAINER") == "" || len(args) == 0 {
		return args
	}
	if path.Base(args[0]) == "docker-entrypoint.sh" { // the entry point of Consul's image
		args = args[1:]
	}
	named := len(args) > 0 && path.Base(args[0]) == "consul" // as in `docker run IMAGE consul agent`
	if named {
		args = args[1:]
	}
	if len(args) == 0 || args[0] != "agent" {
		return args
	}
	if named && (given(args, "config-dir") || given(args, "config-file")) {
		return args // Consul's image adds no flags to this form, and these files may set the data directory
	}
	added := []string{"agent"}
	if !given(args, "data-dir") && !given(args, "dev") {
		added = append(added, "-data-dir="+cmp.Or(env("CONSUL_DATA_DIR"), containerDataDir))
	}
	added = append(added, configFlags(args, Local(env))...)
	for _, v := range []struct{ flags, network, template string }{
		{"CONSUL_BIND", "CONSUL_BIND_INTERFACE", "-bind=" + addressOfInterface},
		{"CONSUL_CLIENT", "CONSUL_CLIENT_INTERFACE", "-client=" + addressOfInterface},
	} {
		if flags := strings.Fields(env(v.flags)); len(flags) > 0 { // the variable has whole flags: -bind=10.0.0.1
			added = append(added, flags...)
		} else if name := env(v.network); name != "" {
			added = append(added, fmt.Sprintf(v.template, name))
		}
	}
	return append(added, args[1:]...)
}

// Local returns the container's configuration directory and CONSUL_LOCAL_CONFIG. Outside a container, it returns the zero value.
func Local(env func(string) string) config.Local {
	if env("CONSUL_CONTAINER") == "" {
		return config.Local{}
	}
	return config.Local{Dir: cmp.Or(env("CONSUL_CONFIG_DIR"), containerConfigDir), Text: env(config.LocalVariable)}
}

// configFlags returns the flags that make the agent read the image's configuration before the user's.
func configFlags(args []string, local config.Local) []string {
	own := flagValues(args, "config-dir")
	if slices.ContainsFunc(slices.Concat(own, flagValues(args, "config-file")), local.IsDir) {
		return nil // reading the directory twice would duplicate its watches and other lists
	}
	_, err := os.Stat(local.Dir)
	// An image that only copies the binary lacks the default directory, and names its own.
	replaced := len(own) > 0 && local.Dir == containerConfigDir && errors.Is(err, fs.ErrNotExist)
	switch {
	case !replaced:
		return []string{"-config-dir=" + local.Dir}
	case local.Text != "":
		return []string{"-config-file=" + local.File()}
	}
	return nil
}

// isOtherProgram reports whether the first argument in a container is neither a flag nor a command of this program, so that
// it may name another program. An image that is made from ours can have some.
func isOtherProgram(args []string, isCommand func(string) bool) bool {
	return len(args) > 0 && !strings.HasPrefix(args[0], "-") && !isCommand(args[0])
}

// given reports whether args have a flag.
func given(args []string, flag string) bool { return len(flagValues(args, flag)) > 0 }

// flagValues returns the value of each occurrence of a flag.
func flagValues(args []string, flag string) (values []string) {
	for i, arg := range args {
		name, value, inline := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		if !strings.HasPrefix(arg, "-") || name != flag {
			continue
		}
		if !inline && i+1 < len(args) {
			value = args[i+1]
		}
		values = append(values, value)
	}
	return values
}
