package story

import (
	"fmt"
	"strings"
)

const shapePrefix = "cluster: "

// String returns the story in the format that Parse reads.
func (s Story) String() string {
	text := s.Shape.String() + "\n"
	for _, step := range s.Steps {
		text += step.String() + "\n"
	}
	return text
}

func (s Shape) String() string {
	var parts []string
	for _, c := range s.counts() {
		if *c.value > 0 {
			parts = append(parts, fmt.Sprint(c.word, " ", *c.value))
		}
	}
	for _, o := range s.options() {
		if *o.value {
			parts = append(parts, o.word)
		}
	}
	if s.Recipe != ExpectAll {
		parts = append(parts, "recipe "+string(s.Recipe))
	}
	if len(s.Previous) > 0 {
		parts = append(parts, "previous"+list(s.Previous))
	}
	return shapePrefix + strings.Join(parts, ", ")
}

// field is a field of Shape, with its word in the text.
type field[T any] struct {
	word  string
	value *T
}

func (s *Shape) counts() []field[int] {
	return []field[int]{{"servers", &s.Servers}, {"replicas", &s.Replicas}, {"clients", &s.Clients}}
}

func (s *Shape) options() []field[bool] {
	return []field[bool]{
		{"zones", &s.Zones}, {"secure", &s.Secure}, {"init", &s.Init}, {"ephemeral", &s.Ephemeral},
		{"fixed-ids", &s.FixedIDs}, {"neighbour", &s.Neighbour}, {"slow-disks", &s.SlowDisks}, {"pauses", &s.Pauses},
		{"leave-on-terminate", &s.LeaveOnTerminate}, {"exact-dns", &s.ExactDNS}, {"reaping", &s.Reaping},
	}
}

func (s Step) String() string {
	var events []string
	for _, e := range s.Events {
		events = append(events, e.String())
	}
	text := strings.Join(events, " & ")
	if s.Wait > 0 {
		text += ", wait " + s.Wait.String()
	}
	if s.Hurried {
		text += ", then"
	}
	return text
}

func (e Event) String() string {
	text := string(e.Verb) + list(e.Nodes)
	switch {
	case len(e.Others) == 0:
		return text
	case e.OneWay:
		return text + " to" + list(e.Others)
	}
	return text + " from" + list(e.Others)
}

// list returns the names, each after a space.
func list(names []Name) (text string) {
	for _, n := range names {
		text += " " + string(n)
	}
	return text
}
