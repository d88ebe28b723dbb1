package durable

import (
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

// Port gives the contract tests the adapter of a pgx pool.
func Port(pool *pgxpool.Pool) pgport.DB { return pgxDB{pool} }
