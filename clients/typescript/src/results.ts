// What lists and bulk requests answer.

export interface Page<T> {
  data: T[];
  /** Where the next page begins. */
  cursor: string | null;
  has_more: boolean;
  /** Whether older elements are missing, because they are trimmed or not yet indexed. */
  truncated: boolean;
}

/** Each row is either done or refused. Both lists keep the order of the rows. */
export interface BulkResult<Done, Refusal> {
  done: Done[];
  refused: Refusal[];
}
