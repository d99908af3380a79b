// Package lists has the functions on slices that package slices lacks.
package lists

import (
	"fmt"
	"slices"
	"strings"
)

// Map returns f of each element, in order. For an empty list it returns nil.
func Map[A, B any](list []A, f func(A) B) []B {
	results := slices.Grow([]B(nil), len(list))
	for _, a := range list {
		results = append(results, f(a))
	}
	return results
}

// Find returns the first element that matches, or the zero value if none does.
func Find[T any](list []T, matches func(T) bool) (none T) {
	if i := slices.IndexFunc(list, matches); i >= 0 {
		return list[i]
	}
	return none
}

// First joins the first n texts of a list, and counts the others.
func First(list []string, n int) string {
	if len(list) <= n {
		return strings.Join(list, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(list[:n], ", "), len(list)-n)
}

// Or joins one or more alternatives, as in "a, b or c".
func Or(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " or " + words[last]
}

// Where returns a new list of the elements that match.
func Where[S ~[]T, T any](list S, matches func(T) bool) (found S) {
	for _, e := range list {
		if matches(e) {
			found = append(found, e)
		}
	}
	return found
}

// Set returns the elements of a list as the keys of a map.
func Set[T comparable](list []T) map[T]bool {
	set := make(map[T]bool, len(list))
	for _, e := range list {
		set[e] = true
	}
	return set
}
