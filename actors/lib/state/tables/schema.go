package tables

// Schema has the tables by name, each with its indexes. The first index of a table is that
// of the IDs: each row has one, and no two rows have the same. A table has at most maxTrees indexes that are not Leading.
type Schema map[string][]*Index

// Index says by what the rows of a table are found.
type Index struct {
	Name   string
	Unique bool // no two rows have the same key; otherwise the ID of a row is added to its key
	Fold   bool // upper and lower case are the same
	Open   bool // the key is a single text and has no end, so that Longest finds it
	Many   bool // each field is a key of its own

	// Awaited is for the IDs of a table in which many readers wait for rows that are not there. Other new rows do not wake them.
	Awaited bool

	// Leading finds rows by the first fields of their IDs. It needs no tree of its own, and the
	// other fields of the Index have no effect.
	Leading bool

	// Fields returns the fields of a row that make its key. A row without fields is not in
	// the index.
	Fields func(row any) []string

	// Hash is for the IDs of a table that is copied elsewhere. The table then has a Digest, and a write records its Edits.
	Hash func(row any) uint64

	// Version is for the IDs of a table that is read with Rows.Since. It must be less than 1<<63.
	Version func(row any) uint64
}

// Prefix is added to the name of an index to find all rows whose keys begin with the
// arguments, of which the last may be the beginning of a field.
const Prefix = "_prefix"
