package model

import "slices"

// A change of the peer set needs responses from a quorum of the new peer set. A majority therefore stays one through any changes, if it
// grows by every server that runs in the meantime. That holds even if the model cannot tell which changes have happened.

// trackMajorities extends the known majorities by the running servers, and adds the groups that the votes now show to be one.
func (c *Cluster) trackMajorities() {
	earlier := c.majorities
	c.majorities = nil
	if c.hasConsulServer() {
		return
	}
	for _, group := range earlier {
		c.addMajority(c.matching(func(n *Node) bool { return slices.Contains(group, n) || n.Name.MayVote() && c.mayRespond(n) }))
	}
	for _, group := range groupsOf(c.matching(func(n *Node) bool { return n.Vote != NoVoter })) {
		if c.isMajority(group) {
			c.addMajority(group)
		}
	}
}

func (c *Cluster) addMajority(group []*Node) {
	if !c.isTracked(group) {
		c.majorities = append(c.majorities, group)
	}
}

func (c *Cluster) isTracked(group []*Node) bool {
	return slices.ContainsFunc(c.majorities, func(known []*Node) bool { return slices.Equal(known, group) })
}

// staysMajority reports whether a group is a known majority, and all its servers have their data.
func (c *Cluster) staysMajority(group []*Node) bool {
	return c.isTracked(group) && !slices.ContainsFunc(group, func(n *Node) bool { return n.Empty })
}

func (c *Cluster) matching(match func(*Node) bool) []*Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return !match(n) })
}

// groupsOf returns all subsets that are not empty, each in the order of the nodes.
func groupsOf(nodes []*Node) (groups [][]*Node) {
	for set := 1; set < 1<<len(nodes); set++ {
		var group []*Node
		for i, n := range nodes {
			if set>>i&1 == 1 {
				group = append(group, n)
			}
		}
		groups = append(groups, group)
	}
	return groups
}
