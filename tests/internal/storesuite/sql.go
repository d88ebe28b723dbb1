package storesuite

import (
	"database/sql"
	"fmt"
)

// Schema returns the tables that SQL needs. It may be applied repeatedly.
func Schema() (script string) {
	for _, name := range Names {
		script += fmt.Sprintf(`create table if not exists %[1]s (id int primary key, n bigint);
			insert into %[1]s select 1, 0 where not exists (select * from %[1]s);`, name)
	}
	return script
}

// SQL is the Client of any store behind database/sql.
type SQL struct{ DB *sql.DB }

// Read implements Client.
func (s SQL) Read(name string) (number int, err error) {
	err = s.DB.QueryRow("select n from " + name).Scan(&number)
	return number, err
}

// Write implements Client.
func (s SQL) Write(values ...Value) error {
	_, err := s.update("", values)
	return err
}

// WriteIf implements Client.
func (s SQL) WriteIf(old int, values ...Value) (bool, error) {
	return s.update(fmt.Sprint(" where n = ", old), values)
}

func (s SQL) update(condition string, values []Value) (bool, error) {
	tx, err := s.DB.Begin()
	if err != nil {
		return false, err
	}
	defer tx.Rollback()
	for _, v := range values {
		result, err := tx.Exec(fmt.Sprintf("update %s set n = %d%s", v.Name, v.Number, condition))
		if err != nil {
			return false, err
		}
		if rows, err := result.RowsAffected(); condition != "" && rows == 0 {
			return false, err
		}
		condition = ""
	}
	err = tx.Commit()
	return err == nil, err
}
