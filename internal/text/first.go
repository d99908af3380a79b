package text

import (
	"fmt"
	"strings"
)

// First joins the first n elements of a list, and counts the others.
func First(list []string, n int) string {
	if len(list) <= n {
		return strings.Join(list, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(list[:n], ", "), len(list)-n)
}
