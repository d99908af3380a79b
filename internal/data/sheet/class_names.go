package sheet

import "fmt"

// DistinctNames adds the class's number to names that are empty or occur twice, which would else become one class.
func DistinctNames(names []string) []string {
	counts := map[string]int{"": 1}
	for class, name := range names {
		names[class] = Clean(name)
		counts[names[class]]++
	}
	for class, name := range names {
		if counts[name] > 1 {
			names[class] = fmt.Sprintf("%s (%d)", name, class)
		}
	}
	return names
}
