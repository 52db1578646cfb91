package story

// Recipe says which servers create the cluster, and how the agents find each other.
type Recipe string

// The recipes. Only ExpectAll is combined with Init, Ephemeral, Neighbour and Previous.
const (
	ExpectAll    Recipe = ""              // bootstrap_expect, or a secure s1 in bootstrap mode; retry_join names all servers
	ExpectHub    Recipe = "expect-hub"    // bootstrap_expect; retry_join names s1
	BootstrapAll Recipe = "bootstrap-all" // s1 is in bootstrap mode; retry_join names all servers
	BootstrapHub Recipe = "bootstrap-hub" // s1 is in bootstrap mode; the other agents' retry_join names s1
	ByHand       Recipe = "by-hand"       // bootstrap_expect; each new machine runs `consul join` once
	Single       Recipe = "single"        // one server and its successors have bootstrap_expect = 1; retry_join names all servers
	JoinTokens   Recipe = "join-tokens"   // agents join a secure s1 with tokens; it then leaves bootstrap mode, and all get retry_join
)

// Recipes lists all recipes.
var Recipes = []Recipe{ExpectAll, ExpectHub, BootstrapAll, BootstrapHub, ByHand, Single, JoinTokens}

// ListsAll reports whether each agent's retry_join names all servers, once the cluster has formed.
func (r Recipe) ListsAll() bool { return !r.HasHub() && r != ByHand }

// HasHub reports whether retry_join names only the first server.
func (r Recipe) HasHub() bool { return r == ExpectHub || r == BootstrapHub }

// Expects reports whether the servers wait for each other with bootstrap_expect.
func (r Recipe) Expects() bool { return r == ExpectAll || r == ExpectHub || r == ByHand }

// Bootstraps reports whether the recipe leaves a node in bootstrap mode.
func (r Recipe) Bootstraps(n Name) bool {
	return r == Single && n.MayVote() || (r == BootstrapAll || r == BootstrapHub) && n == First
}

// Fits reports whether the recipe can start a shape.
func (r Recipe) Fits(s Shape) bool {
	switch {
	case r == ExpectAll:
		return true
	case s.Init || s.Ephemeral || s.Neighbour || len(s.Previous) > 0 || s.LeaveOnTerminate && !r.ListsAll():
		return false
	}
	return s.Secure == (r == JoinTokens) && (s.Servers == 1) == (r == Single)
}
