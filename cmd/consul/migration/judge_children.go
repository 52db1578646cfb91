package migration

// judgeChildren reports how the queried agent's watch handlers and remote commands will run differently.
func judgeChildren(c *cluster, shown map[string]any) {
	if !c.oldAgent {
		return
	}
	watches := hasItems(shown["Watches"])
	if watches {
		c.add(Differs, "failed watch handlers", "they run again after a backoff, except for events", "let a handler exit with 0 if it has nothing to do")
	}
	if watches || shown["DisableRemoteExec"] == false {
		c.add(Differs, "daemons started by watch handlers or consul exec", "they are stopped when the agent exits", "start them through a service manager")
	}
}
