package inspect

// Confusion counts examples by class, and then by the predicted class. Its rows are sparse,
// because a matrix of 65,535 classes would have 34 GB.
type Confusion []map[int]int

func (c Confusion) add(class, predicted int) {
	if c[class] == nil {
		c[class] = map[int]int{}
	}
	c[class][predicted]++
}

// Matrix returns all counts. A row or column stands for group classes that follow each other.
func (c Confusion) Matrix(group int) [][]int {
	matrix := make([][]int, (len(c)+group-1)/group)
	for i := range matrix {
		matrix[i] = make([]int, len(matrix))
	}
	for class, row := range c {
		for predicted, n := range row {
			matrix[class/group][predicted/group] += n
		}
	}
	return matrix
}
