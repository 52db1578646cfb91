package archive

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
)

func TestLimits(t *testing.T) {
	actortest.TryLimits(t, "snapshot", map[string]func(n int) error{
		"meta.json": func(n int) error {
			meta, err := json.Marshal(describe([]byte("state")))
			if err != nil {
				return err
			}
			files := []entry{{name: MetaFile, content: string(meta) + strings.Repeat(" ", n-len(meta))}, {name: StateFile, content: "state"}}
			_, err = Verify(bytes.NewReader(zipped(t, tarred(t, append(files, listOf(files...))...))), Limits{})
			return err
		},
	})
}
