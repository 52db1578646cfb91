package container

import (
	"fmt"
	"strconv"
)

// The IDs of the user and the group "consul" of Consul's container image.
const (
	containerUID = 100
	containerGID = 1000
)

// A user is the identity of an agent that a container has started as root.
type user struct {
	uid, gid int  // 0: the agent stays root
	required bool // otherwise the agent stays root if this user cannot run it
}

// containerUser returns the user of CONSUL_UID and CONSUL_GID, or else the user of Consul's image. That user is also required if it owns
// the data directory, so that it can use the directory again. dataOwner is the directory's owner, or -1.
func containerUser(args []string, lookup func(string) (string, bool), dataOwner int) (user, error) {
	_, off := lookup("CONSUL_DISABLE_PERM_MGMT")
	if len(args) == 0 || args[0] != "agent" || off {
		return user{}, nil
	}
	u := user{containerUID, containerGID, dataOwner == containerUID}
	for _, v := range []struct {
		name string
		id   *int
	}{{"CONSUL_UID", &u.uid}, {"CONSUL_GID", &u.gid}} {
		value, _ := lookup(v.name)
		if value == "" {
			continue
		}
		id, err := strconv.ParseUint(value, 10, 31)
		if err != nil {
			return user{}, fmt.Errorf("%s is %q, but must be a number, such as %d", v.name, value, *v.id)
		}
		*v.id, u.required = int(id), true
	}
	return u, nil
}
