package version

import (
	"os"
	"runtime/debug"
	"strings"
	"testing"
)

func TestBuild(t *testing.T) {
	tests := []struct {
		name     string
		tag      string
		settings []debug.BuildSetting
		want     Build
	}{
		{
			name: "outside_a_repository",
			want: Build{Version: next + "-dev", Date: unknownDate},
		},
		{
			name: "clean_tree",
			settings: []debug.BuildSetting{
				{Key: "vcs.revision", Value: "0123456789abcdef0123456789abcdef01234567"},
				{Key: "vcs.time", Value: "2026-03-04T05:06:07+02:00"},
				{Key: "vcs.modified", Value: "false"},
			},
			want: Build{Version: next + "-dev", Revision: "01234567", Date: "2026-03-04T03:06:07Z"},
		},
		{
			name: "go_install_of_a_commit",
			tag:  "v0.3.2-0.20261222134943-f33bf09aabcd",
			want: Build{Version: next + "-dev", Revision: "f33bf09a", Date: "2026-12-22T13:49:43Z"},
		},
		{
			name: "go_install_of_a_version",
			tag:  "v0.3.1",
			want: Build{Version: "0.3.1", Date: unknownDate},
		},
		{
			name: "changed_tree",
			settings: []debug.BuildSetting{
				{Key: "vcs.modified", Value: "true"},
				{Key: "vcs.revision", Value: "0123456789abcdef"},
			},
			want: Build{Version: next + "-dev", Revision: "01234567+CHANGES", Date: unknownDate},
		},
		{
			name: "odd_values",
			settings: []debug.BuildSetting{
				{Key: "vcs.revision", Value: "abc"},
				{Key: "vcs.time", Value: "yesterday"},
			},
			want: Build{Version: next + "-dev", Revision: "abc", Date: unknownDate},
		},
	}
	for tag, want := range map[string]string{
		"v0.3.1": "0.3.1", "v1.0.0-rc.1": "1.0.0-rc.1", "v0.3.1+dirty": "0.3.1+dirty", "(devel)": next + "-dev",
		"v0.3.2-0.20261222134943-f33bf09aabcd": next + "-dev", "v0.0.0-20261222134943-f33bf09aabcd+dirty": next + "-dev",
	} {
		if got := build(tag, nil).Version; got != want {
			t.Errorf("the version of %s is %s, want %s", tag, got, want)
		}
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := build(tt.tag, tt.settings); got != tt.want {
				t.Errorf("build() = %+v, want %+v", got, tt.want)
			}
		})
	}
}

func TestLinkedValues(t *testing.T) {
	recorded := Build{Version: next + "-dev", Revision: "01234567", Date: unknownDate}
	if got := recorded.override("", "", ""); got != recorded {
		t.Errorf("without linked values: got %+v, want %+v", got, recorded)
	}
	want := Build{Version: "1.2.0", Revision: "89abcdef+CHANGES", Date: "2026-03-04T03:06:07Z"}
	if got := recorded.override("v1.2.0", "89abcdef+CHANGES", "2026-03-04T05:06:07+02:00"); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestNextVersionIsDocumented(t *testing.T) {
	for file, want := range map[string]string{
		"SECURITY.md":  "`" + next + "-dev` | yes |",
		"CHANGELOG.md": "\n| " + next + " | unreleased |",
	} {
		text, err := os.ReadFile("../../../" + file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q; see \"Make a release\" in CONTRIBUTING.md", file, want)
		}
	}
}
