package model

import "github.com/actor-consul/consul/cmd/consul/e2e/histories/story"

// Settings holds the parts of a recipe that an operator may have to change when an agent starts.
type Settings struct {
	Bootstrap bool // the server is in bootstrap mode
	ListsAll  bool // its retry_join names all servers
}

func newNode(recipe story.Recipe, name story.Name) *Node {
	return &Node{Name: name, Up: true, Settings: Settings{recipe.Bootstraps(name), recipe.ListsAll()}, contacts: map[story.Name]contact{}}
}

// SettingsFor returns the settings for an agent that starts now. They differ from the recipe only for an empty server in bootstrap
// mode, which creates a second cluster unless its retry_join leads to a server with a log.
func (c *Cluster) SettingsFor(name story.Name) Settings {
	n := c.Node(name)
	if n == nil {
		n = newNode(c.Shape.Recipe, name)
		n.Empty = true
	}
	s := n.Settings
	if s.Bootstrap && n.Empty {
		responds := c.has(func(o *Node) bool { return o.Vote == Voter && o.Up && !c.inStep(o) })
		s = Settings{Bootstrap: s.ListsAll && responds && c.Faultless() && !c.Shape.Slow(), ListsAll: true}
	}
	return s
}

// MustExposeSplit reports whether a server that started now with its old settings would create a second cluster, which the operator
// must learn of, because the other servers still contact its address.
func (c *Cluster) MustExposeSplit(name story.Name) bool {
	n := c.Node(name)
	return n != nil && n.Empty && n.Bootstrap && !n.ListsAll && n.sought && !n.Moved && len(c.step) == 0 && c.Faultless() && c.MustLead()
}

// handsOver reports whether SIGTERM may, and whether it must, make a server leave. A server in bootstrap mode leaves if its only
// peer is also in bootstrap mode.
func (c *Cluster) handsOver(n *Node) (may, must bool) {
	may = n.Bootstrap && c.has(func(successor *Node) bool {
		return successor != n && successor.Bootstrap && !c.has(func(o *Node) bool { return o != n && o != successor && o.Vote == Voter })
	})
	others := c.Names(func(o *Node) bool { return o != n && !o.Name.IsClient() })
	return may, may && len(others) == 1 && c.lost == 0 && c.Node(others[0]).Vote == Voter && c.Node(others[0]).Works()
}
