package text

import "strings"

// This file finds the word that a user probably meant, for error messages with "did you
// mean".

// ClosestWord returns the candidate with the fewest edits from word, ignoring word's case. It
// returns "" if that takes more than one edit for every three letters, because a wrong
// suggestion is worse than none.
func ClosestWord(word string, candidates []string) string {
	best, fewest := "", 1+max(1, len(word)/3)
	if len(word) < 2 {
		return ""
	}
	for _, c := range candidates {
		if d := EditDistance(strings.ToLower(word), c); d < fewest {
			best, fewest = c, d
		}
	}
	return best
}

// EditDistance returns the optimal string alignment distance between a and b in bytes: the number of
// insertions, deletions, replacements and swaps of neighbours (Damerau, "A technique for
// computer detection and correction of spelling errors", 1964, without edits within a swap).
func EditDistance(a, b string) int {
	before, row := make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		next := make([]int, len(b)+1)
		next[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			next[j] = min(row[j]+1, next[j-1]+1, row[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				next[j] = min(next[j], before[j-2]+1)
			}
		}
		before, row = row, next
	}
	return row[len(b)]
}
