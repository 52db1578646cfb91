package watch

// Latest is a channel that holds only the latest value, so a slow receiver skips values but never misses the last. It must have
// capacity 1, and Put must not be called concurrently.
type Latest[T any] chan T

// Put replaces any value that has not been received yet.
func (n Latest[T]) Put(value T) {
	select {
	case <-n:
	default:
	}
	n <- value
}
