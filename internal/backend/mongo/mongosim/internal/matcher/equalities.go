package matcher

import "go.mongodb.org/mongo-driver/v2/bson"

// OnlyEqualities reports whether a filter is a conjunction of equalities.
func OnlyEqualities(n *Node) bool {
	for i := range n.Children {
		switch child := &n.Children[i]; {
		case child.Op == OpEq:
		case child.Op == opIn && len(child.Value.(bson.A)) == 1 && child.details == nil: // the server rewrites it to $eq
		case child.Op == OpAnd && OnlyEqualities(child):
		default:
			return false
		}
	}
	return true
}

// AppendEqualities appends the equalities that every match must satisfy. It skips negations, and
// $or with several branches.
func AppendEqualities(out bson.D, n *Node) (bson.D, error) {
	for i := range n.Children {
		child := &n.Children[i]
		var err error
		switch child.Op {
		case OpAnd:
			out, err = AppendEqualities(out, child)
		case OpOr:
			if len(child.Children) == 1 {
				out, err = AppendEqualities(out, &child.Children[0])
			}
		case OpEq:
			out = append(out, bson.E{Key: child.Path, Value: child.Value})
		case opIn:
			if values := child.Value.(bson.A); len(values) == 1 && child.details == nil {
				out = append(out, bson.E{Key: child.Path, Value: values[0]})
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}
