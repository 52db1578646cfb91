package wire

// Containers returns the number of arrays and maps in the msgpack value at the start of buf, without decoding it. An empty map
// takes one byte in the message but may be decoded into a large struct, so this number bounds the memory that Decode needs.
func Containers(buf []byte) (int, error) {
	_, containers, err := skip(buf)
	return containers, err
}
