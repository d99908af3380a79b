package floats

// Grown returns a slice of n elements: v where it is long enough, else new memory. It keeps
// no element.
func Grown[T any](v []T, n int) []T {
	if cap(v) < n {
		return make([]T, n)
	}
	return v[:n]
}
