package tables

import (
	"strings"
	"testing"
)

func TestManyKeysDoNotRepeatLongID(t *testing.T) {
	db, long := newDB(), strings.Repeat("x", 10_000)
	write(db, &row{long + "1", "c b a a"}, &row{long + "2", "b"})
	write(db, &row{long + "1", "d b c"})
	for word, want := range map[string]int{"a": 0, "b": 2, "c": 1, "d": 1} {
		rows, _ := db.Read().Get(things, byWord, word)
		expect(t, "the rows with "+word, len(ids(rows)), want)
	}
	var keys keyList
	keys.set(db.tables[things].indexes, &row{long, strings.Repeat("word ", 100)}, []string{long})
	if len(keys.text) > 10*len(long) {
		t.Errorf("the keys take %d bytes", len(keys.text))
	}
}
