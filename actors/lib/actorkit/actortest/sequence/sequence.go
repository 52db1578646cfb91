// Package sequence generates random orders in which the servers of a datacenter are
// stopped and started, and predicts when one of them must be leader.
//
//	New(seed) ──Steps──▶ a test that executes them ──Do, Observed──▶ Model ──MustLead──▶ the test
//
// A sequence depends only on its seed, so a failed one can be repeated. The model does
// not know the logs of the servers. A change of the peer set that was in progress when a
// server died may or may not have been made. The model therefore tracks every peer set
// that is possible, and requires a leader only if a majority of each of them is up.
package sequence

import (
	"fmt"
	"maps"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Act is an action on a server.
type Act string

// Three actions stop a server, and one starts it.
const (
	Kill  Act = "kill -9"
	Stop  Act = "SIGTERM"
	Leave Act = "SIGINT"
	Start Act = "start"
)

// Step is an action, and the pause after it.
type Step struct {
	Server int
	Act    Act
	// Settle says to wait for a leader first, if the model requires one. Pause is the
	// time to wait after that, or at once if Settle is false.
	Settle bool
	Pause  time.Duration
}

// String describes the step for a log.
func (s Step) String() string {
	then := fmt.Sprintf("wait %v", s.Pause)
	if s.Settle {
		then = "await a leader, " + then
	}
	return fmt.Sprintf("%s of server %d, %s", s.Act, s.Server, then)
}

// New returns the steps for a seed. At the beginning all servers are up.
func New(seed uint64, servers, steps int) []Step {
	chance := rand.New(rand.NewPCG(seed, 0x5e9))
	up := make([]bool, servers)
	for i := range up {
		up[i] = true
	}
	hurry := chance.IntN(3) // the greater, the shorter are the pauses of this sequence
	all := make([]Step, 0, steps)
	for range steps {
		i := chance.IntN(servers)
		if !slices.Contains(up, false) || up[i] && chance.IntN(2) == 0 {
			for !up[i] {
				i = chance.IntN(servers)
			}
		} else {
			for up[i] {
				i = chance.IntN(servers)
			}
		}
		s := Step{Server: i, Act: Start, Settle: chance.IntN(2) == 0}
		if up[i] {
			s.Act = []Act{Kill, Stop, Leave}[chance.IntN(3)]
		}
		up[i] = !up[i]
		longest := []time.Duration{200 * time.Millisecond, 3 * time.Second, 12 * time.Second}[max(chance.IntN(3)-hurry, 0)]
		s.Pause = time.Duration(chance.Int64N(int64(longest))).Round(time.Millisecond)
		all = append(all, s)
	}
	return all
}

// Set is a set of servers, with one bit for each.
type Set uint8

// Of returns the set of these servers.
func Of(servers ...int) (s Set) {
	for _, i := range servers {
		s |= 1 << i
	}
	return s
}

// Has reports whether a server is in the set.
func (s Set) Has(server int) bool { return s&(1<<server) != 0 }

// Servers returns the servers in the set, in ascending order.
func (s Set) Servers() (all []int) {
	for i := range 8 {
		if s.Has(i) {
			all = append(all, i)
		}
	}
	return all
}

// Model tracks the possible states of a datacenter, given the steps that were executed.
type Model struct {
	up   Set          // running servers
	left Set          // servers that have left the cluster gracefully and have not started again
	may  map[Set]bool // the peer sets that may be in force
}

// NewModel returns a datacenter in which all servers are up and vote.
func NewModel(servers int) *Model {
	all := Set(1<<servers - 1)
	return &Model{up: all, may: map[Set]bool{all: true}}
}

// Do updates the model with an executed step.
func (m *Model) Do(s Step) {
	switch bit := Of(s.Server); s.Act {
	case Start:
		m.up |= bit
		m.left &^= bit
	case Leave:
		m.spread() // while the server is still up
		for p := range maps.Clone(m.may) {
			if rest := p &^ bit; rest != 0 && majority(p, m.up) {
				m.may[rest] = true
			}
		}
		m.up &^= bit
		m.left |= bit
	default:
		m.spread()
		m.up &^= bit
	}
	m.spread()
}

// spread adds the peer sets into which a leader may change the possible ones: it adds
// running servers and removes those that have left.
func (m *Model) spread() {
	for grown := true; grown; {
		grown = false
		for p := range maps.Clone(m.may) {
			if !majority(p, m.up) {
				continue
			}
			for i := range 8 {
				next := p
				if bit := Of(i); m.up.Has(i) {
					next |= bit
				} else if m.left.Has(i) {
					next &^= bit
				}
				if !m.may[next] {
					m.may[next], grown = true, true
				}
			}
		}
	}
}

// Observed tells the model that a leader has just committed an entry with this peer set.
func (m *Model) Observed(voters Set) {
	m.may = map[Set]bool{voters: true}
	m.spread()
}

// MustLead reports whether a majority of every possible peer set is up.
func (m *Model) MustLead() bool {
	for p := range m.may {
		if !majority(p, m.up) {
			return false
		}
	}
	return true
}

// Up returns the running servers.
func (m *Model) Up() Set { return m.up }

// String returns the running servers and the possible peer sets.
func (m *Model) String() string {
	var sets []string
	for _, p := range slices.Sorted(maps.Keys(m.may)) {
		sets = append(sets, fmt.Sprint(p.Servers()))
	}
	return fmt.Sprintf("up %v, peers %s", m.up.Servers(), strings.Join(sets, " or "))
}

func majority(of, up Set) bool {
	return bits.OnesCount8(uint8(of&up)) > bits.OnesCount8(uint8(of))/2
}
