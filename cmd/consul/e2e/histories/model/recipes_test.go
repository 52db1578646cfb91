package model

import "testing"

func TestScattered(t *testing.T) {
	const hub, byHand = "servers 3, clients 1, recipe expect-hub;", "servers 3, clients 1, recipe by-hand;"
	for text, want := range map[string]bool{
		"servers 3; leave s1; start s1": false,

		hub + "interrupt s1; start s1":              false,
		hub + "leave s1; start s1":                  true,
		hub + "interrupt s1; wipe s1; start s1":     false,
		hub + "leave s2; start s2":                  false,
		hub + "wipe s1; start s1":                   false,
		hub + "wipe s1; force-leave s1; start s1":   true,
		hub + "move s1 s2 s3 c1; start s1 s2 s3 c1": false,
		hub + "add s4":                              false,
		hub + "destroy s1; add s4":                  true,

		byHand + "kill s1 s2 s3 c1; start s2 s3":                       false,
		byHand + "interrupt s1 s2 s3; start s1 s2 s3":                  false,
		byHand + "kill c1; start c1":                                   false,
		byHand + "stop c1; start c1":                                   true,
		byHand + "move s1 s2 s3; start s1 s2 s3":                       false,
		byHand + "move s1 s2 s3 c1; start s1 s2 s3":                    true,
		byHand + "partition s1 from s2 s3 c1; heal":                    false,
		byHand + "partition s1 from s2 s3 c1; move s1; heal; start s1": true,
	} {
		got := after(t, text).Scattered()
		if got != want {
			t.Errorf("%s: scattered: %t", text, got)
		}
	}
}

func TestFirstServersSettings(t *testing.T) {
	const all, hub = "servers 3, recipe bootstrap-all;", "servers 3, recipe bootstrap-hub;"
	type start struct{ bootstrap, listsAll, exposed bool }
	for text, want := range map[string]start{
		all + "wipe s1":               {bootstrap: true, listsAll: true},
		all + "wipe s1; kill s2 s3":   {listsAll: true},
		hub + "interrupt s1":          {bootstrap: true},
		hub + "wipe s1":               {listsAll: true, exposed: true},
		hub + "interrupt s1; wipe s1": {listsAll: true, exposed: true},
		hub + "wipe s1; kill s2":      {listsAll: true},
		hub + "leave s1; wipe s1":     {listsAll: true},
	} {
		c := after(t, text)
		s := c.SettingsFor("s1")
		got := start{s.Bootstrap, s.ListsAll, c.MustExposeSplit("s1")}
		if got != want {
			t.Errorf("%s: got %+v, want %+v", text, got, want)
		}
	}
}

func TestSingleServerHandsOver(t *testing.T) {
	for text, want := range map[string]bool{
		"servers 1, recipe single; add s2; stop s1":    true,
		"servers 1, recipe single; add s2; kill s1":    false,
		"servers 1, recipe single; add s2; stop s1 s2": false,
		"servers 1; add s2; stop s1":                   false,
	} {
		s := parse(t, text)
		g := generator{cluster: New(s.Shape)}
		for _, step := range s.Steps {
			g.settle()
			g.apply(step.Events[0])
			g.cluster.EndStep(nil)
		}
		if g.cluster.MustLead() != want {
			t.Errorf("%s: must lead: %t", text, !want)
		}
	}
}
