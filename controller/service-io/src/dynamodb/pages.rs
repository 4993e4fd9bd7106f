//! Bounds the rows that are fetched for one page. The engine would fetch all rows up to a request's `Limit` before it cuts the page at
//! 1 MB, which without a limit is the rest of the table.

/// Even so many of the largest items have only 26 MB.
const FIRST_ROWS: usize = 64;
const GROWTH: usize = 4;

/// One attempt to read a page.
pub(super) struct Attempt<Page> {
    pub(super) page: Page,
    /// The page has ended only because the attempt had no more rows.
    pub(super) wants_more_rows: bool,
    /// The rows that would fill the page, if the attempt can't cut a page that is too long.
    pub(super) likely_rows: Option<usize>,
}

/// Reads with more and more rows, until the page is complete or has reached the request's own limit.
pub(super) fn read<Page, Error>(
    limit: Option<usize>,
    mut attempt: impl FnMut(usize) -> Result<Attempt<Page>, Error>,
) -> Result<Page, Error> {
    let limit = limit.unwrap_or(usize::MAX);
    let mut rows = FIRST_ROWS.min(limit);
    loop {
        let Attempt { page, wants_more_rows, likely_rows } = attempt(rows)?;
        if !wants_more_rows || rows == limit {
            return Ok(page);
        }
        rows = likely_rows.unwrap_or(usize::MAX).clamp(rows + 1, rows.saturating_mul(GROWTH)).min(limit);
    }
}

#[cfg(test)]
mod tests {
    use drydock_storage::dynamodb::definition::Layout;
    use serde_json::{Value, json};

    use super::super::database::Database;
    use super::{Attempt, read};

    #[test]
    fn the_rows_grow_only_as_far_as_the_page_needs() {
        for (limit, needed, expected) in [
            (None, 10, &[64][..]),
            (None, 1_000, &[64, 256, 1_024]),
            (Some(5), 1_000, &[5]),
            (Some(100), 1_000, &[64, 100]),
            (Some(1 << 30), 100, &[64, 256]),
        ] {
            let mut attempts = Vec::new();
            let page = read(limit, |rows| {
                attempts.push(rows);
                Ok::<_, ()>(Attempt { page: rows, wants_more_rows: rows < needed, likely_rows: None })
            });
            assert_eq!((page.ok(), &attempts[..]), (expected.last().copied(), expected));
        }
    }

    /// One partition, whose items have a little more than a kilobyte.
    fn table(items: usize) -> Database {
        let layout = json!({
            "KeySchema": [{ "AttributeName": "pk", "KeyType": "HASH" }, { "AttributeName": "sk", "KeyType": "RANGE" }],
            "AttributeDefinitions": [{ "AttributeName": "pk", "AttributeType": "S" }, { "AttributeName": "sk", "AttributeType": "N" }],
        });
        let layout: Layout = serde_json::from_value(layout).unwrap();
        let item = |number: usize| json!({ "pk": { "S": "a" }, "sk": { "N": number.to_string() }, "data": { "S": "x".repeat(1_100) } });
        let database = Database::in_memory().unwrap();
        database.create_table("orders", &layout).unwrap();
        database
            .load("orders", &layout, &(0..items).map(|number| item(number).to_string()).collect::<Vec<_>>())
            .unwrap();
        database
    }

    /// The number of items on each page.
    fn pages(database: &Database, operation: &str, mut request: Value) -> Vec<usize> {
        let (from, to) = if operation == "ExecuteStatement" {
            ("NextToken", "NextToken")
        } else {
            ("LastEvaluatedKey", "ExclusiveStartKey")
        };
        let mut counts = Vec::new();
        loop {
            let page: Value = database.execute(operation, &request.to_string()).unwrap().parse().unwrap();
            assert_eq!(page.get("ConsumedCapacity").is_some(), request.get("ReturnConsumedCapacity").is_some());
            counts.push(page["Items"].as_array().unwrap().len());
            let Some(next) = page.get(from) else { return counts };
            request[to] = next.clone();
        }
    }

    #[test]
    fn pages_end_at_a_megabyte_or_at_the_limit_of_the_request() {
        let query = json!({ "TableName": "orders", "KeyConditionExpression": "pk = :a", "ExpressionAttributeValues": { ":a": { "S": "a" } } });
        let statement = json!({ "Statement": "SELECT * FROM orders" });
        let (exact, large) = (table(256), table(1_500));
        for (operation, mut request, expected) in [
            ("Scan", json!({ "TableName": "orders" }), [943, 557]),
            ("Query", query, [943, 557]),
            ("ExecuteStatement", statement, [941, 559]),
        ] {
            assert_eq!(pages(&exact, operation, request.clone()), [256], "{operation}");
            assert_eq!(pages(&large, operation, request.clone()), expected, "{operation}");
            request["ReturnConsumedCapacity"] = json!("TOTAL");
            request["Limit"] = json!(700);
            assert_eq!(pages(&large, operation, request), [700, 700, 100], "{operation}");
        }
    }

    #[test]
    fn only_a_lookup_has_its_few_results_on_its_first_page() {
        let database = table(2_500);
        let select = |condition: &str| json!({ "Statement": format!("SELECT * FROM orders WHERE {condition}") });
        let pages = |request| pages(&database, "ExecuteStatement", request);
        assert_eq!(pages(select("sk = 2400")), [0, 0, 1]);
        assert_eq!(pages(select("pk = 'a' AND data = 'y'")), [0, 0, 0]);
        assert_eq!(pages(select("pk = 'a' AND sk = 2400 OR pk = 'b'")), [1]);
        let mut lookup = select("pk IN ['a', 'b'] AND sk IN [3, 2400]");
        assert_eq!(pages(lookup.clone()), [2]);
        // A limit counts the evaluated items, here of two parts.
        lookup["Limit"] = json!(2_000);
        assert_eq!(pages(lookup), [1, 1]);
        // Its token would be refused.
        let mut with_list = select("sk >= 0 OR tags = ?");
        with_list["Parameters"] = json!([{ "L": [] }]);
        assert_eq!(pages(with_list), [2_500]);
    }

    #[test]
    fn the_capacity_of_a_statement_covers_all_that_it_has_read() {
        let request = json!({ "Statement": "SELECT * FROM orders WHERE pk IN ['a', 'b'] AND sk = 1", "ReturnConsumedCapacity": "INDEXES" });
        let page: Value = table(2_500).execute("ExecuteStatement", &request.to_string()).unwrap().parse().unwrap();
        let used = &page["ConsumedCapacity"];
        // 2,500 items of 1,112 bytes are 339.4 units of 8 KiB, and each of three parts is rounded up.
        assert!((339.0..342.0).contains(&used["CapacityUnits"].as_f64().unwrap()), "{used}");
        assert_eq!(used["Table"]["CapacityUnits"], used["CapacityUnits"]);
    }
}
