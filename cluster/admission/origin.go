package admission

import (
	"crypto/rand"
	"crypto/sha256"
	"strings"
)

// Origin says who made a token. The text of a token has no spare field, and released programs must
// read it. So the first half of the ID is random, and the second half is a hash of the origin, that
// half and the token's fields. About two in a million random IDs of earlier releases look marked.
type Origin byte

const (
	// Unmarked tokens come from an earlier release, which did not say who made them.
	Unmarked Origin = iota
	// Offline tokens come from the authority's folder. No cluster knows them before their first use.
	Offline
	// Recorded tokens come from a running cluster, and are valid only where their record is.
	Recorded
)

const randomLetters = idLetters / 2

// Origin returns who made the token. Only a Genuine token's answer can be trusted.
func (t Token) Origin() Origin {
	for _, o := range []Origin{Recorded, Offline} {
		if t.ID == t.markedID(t.ID[:randomLetters], o) {
			return o
		}
	}
	return Unmarked
}

func (t Token) markedID(random string, o Origin) string {
	sum := sha256.Sum256(append(append(t.fields(), byte(o)), random...))
	return (random + encoding.EncodeToString(sum[:]))[:idLetters]
}

// chooseID needs the other fields. It repeats if the marks of two origins happen to be equal.
func (t *Token) chooseID(o Origin) {
	for t.ID == "" || t.Origin() != o {
		t.ID = t.markedID(strings.ToLower(rand.Text()[:randomLetters]), o)
	}
}
