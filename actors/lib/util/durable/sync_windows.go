package durable

// sync does nothing: Windows cannot sync a directory. NTFS writes changes of names to its
// journal, in order.
func sync(string) error { return nil }
