package tables

import (
	"fmt"
	"slices"
	"testing"
)

func TestSinceSkipsUnchangedRows(t *testing.T) {
	versions, visited := map[*row]uint64{}, 0
	db := New(Schema{things: {{
		Name: byID, Unique: true, Open: true, Fields: func(r any) []string { return []string{r.(*row).id} },
		Version: func(r any) uint64 { visited++; return versions[r.(*row)] },
	}}})
	write := func(id int) *row {
		r, tx := &row{id: fmt.Sprint(id)}, db.Write()
		versions[r] = uint64(len(versions))
		tx.Insert(things, r)
		tx.Commit()
		return r
	}
	for id := range 10_000 {
		write(id)
	}
	for i, id := range []int{5000, 5001, 7, 9999} {
		changed := write(id)
		visited = 0
		got := slices.Collect(rowsOf(db).Since(versions[changed], "", ""))
		if len(got) != 1 || got[0] != changed || i > 0 && visited > 100 {
			t.Errorf("after a write to %d: %d rows returned, %d visited", id, len(got), visited)
		}
	}
}
