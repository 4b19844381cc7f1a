// Generated from the OpenAPI document by `clients/check.sh --generate KASSA`. Do not edit.

import { type BulkResult, sendRows } from "../bulk.js";
import { List } from "../lists.js";
import { path, type RequestOptions, Transport } from "../transport.js";
import type * as types from "./types.js";

export class Operations extends Transport {
  /** List customers. */
  listCustomers(query?: types.ListCustomersQuery, options?: RequestOptions): List<types.Customer> {
    return new List(this, "/v1/customers", query, options);
  }

  /** Open or adjust any number of customers. Each is done or refused by itself. */
  async putCustomers(
    rows: readonly types.CustomerRow[],
    options?: RequestOptions,
  ): Promise<BulkResult<types.Customer, types.RefusedCustomer>> {
    return sendRows(this, "/v1/customers", "rows", rows, options);
  }

  /** Show a customer. */
  async getCustomer(customer: string, options?: RequestOptions): Promise<types.Customer> {
    return this.request("GET", path`/v1/customers/${customer}`, options);
  }

  /** Open a customer, unless there is one with this id. */
  async putCustomer(customer: string, options?: RequestOptions): Promise<types.Customer> {
    return this.request("PUT", path`/v1/customers/${customer}`, options);
  }

  /** Show an adjustment of a wallet. */
  async getWalletAdjustment(customer: string, id: string, options?: RequestOptions): Promise<types.Entry> {
    return this.request("GET", path`/v1/customers/${customer}/adjustments/${id}`, options);
  }

  /** Add money to a wallet, or take some. */
  async adjustWallet(
    customer: string,
    id: string,
    body: types.WalletAdjustment,
    options?: RequestOptions,
  ): Promise<types.Entry> {
    return this.request("PUT", path`/v1/customers/${customer}/adjustments/${id}`, { ...options, body });
  }

  /** List a customer's entries, newest first. */
  listCustomerEntries(
    customer: string,
    query?: types.ListCustomerEntriesQuery,
    options?: RequestOptions,
  ): List<types.Entry> {
    return new List(this, path`/v1/customers/${customer}/entries`, query, options);
  }

  /** List a customer's orders, newest first. */
  listOrders(customer: string, query?: types.ListOrdersQuery, options?: RequestOptions): List<types.Order> {
    return new List(this, path`/v1/customers/${customer}/orders`, query, options);
  }

  /** Show an order. */
  async getOrder(customer: string, id: string, options?: RequestOptions): Promise<types.Order> {
    return this.request("GET", path`/v1/customers/${customer}/orders/${id}`, options);
  }

  /** Make a purchase. A repeat shows the order as it is now. */
  async placeOrder(customer: string, id: string, body: types.Purchase, options?: RequestOptions): Promise<types.Order> {
    return this.request("PUT", path`/v1/customers/${customer}/orders/${id}`, { ...options, body });
  }

  /**
   * Sell the units of a hold. Call this once the payment is authorized, and only then take the money at the
   * provider.
   */
  async captureOrder(
    customer: string,
    id: string,
    body?: types.Capture,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("POST", path`/v1/customers/${customer}/orders/${id}/capture`, { ...options, body });
  }

  /** Move the end of a hold to a later time. */
  async extendOrder(
    customer: string,
    id: string,
    body: types.Extension,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("POST", path`/v1/customers/${customer}/orders/${id}/extend`, { ...options, body });
  }

  /** Refund lines or an amount, cancel units that have not been shipped, or record a chargeback. */
  async refundOrder(
    customer: string,
    id: string,
    refund: string,
    body: types.NewRefund,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("PUT", path`/v1/customers/${customer}/orders/${id}/refunds/${refund}`, { ...options, body });
  }

  /**
   * Take back a refund's money. This recalls nothing from the provider, so wait until the provider has finally
   * failed or reversed its part.
   */
  async voidRefund(
    customer: string,
    id: string,
    refund: string,
    body: types.NewVoid,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("POST", path`/v1/customers/${customer}/orders/${id}/refunds/${refund}/void`, {
      ...options,
      body,
    });
  }

  /** End a hold, and make sure that the order is never paid. */
  async releaseOrder(customer: string, id: string, options?: RequestOptions): Promise<types.Order> {
    return this.request("POST", path`/v1/customers/${customer}/orders/${id}/release`, options);
  }

  /** Ship committed units. */
  async shipOrder(
    customer: string,
    id: string,
    shipment: string,
    body?: types.NewShipment,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("PUT", path`/v1/customers/${customer}/orders/${id}/shipments/${shipment}`, {
      ...options,
      body,
    });
  }

  /** Give a tracking number to a shipment that has none. */
  async trackShipment(
    customer: string,
    id: string,
    shipment: string,
    body: types.Tracking,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("PUT", path`/v1/customers/${customer}/orders/${id}/shipments/${shipment}/reference`, {
      ...options,
      body,
    });
  }

  /** Take back a shipment whose parcel never left. */
  async voidShipment(
    customer: string,
    id: string,
    shipment: string,
    body: types.NewVoid,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("POST", path`/v1/customers/${customer}/orders/${id}/shipments/${shipment}/void`, {
      ...options,
      body,
    });
  }

  /** Follow every change of all accounts. */
  listEvents(query?: types.ListEventsQuery, options?: RequestOptions): List<types.Event> {
    return new List(this, "/v1/events", query, options);
  }

  /** List items. */
  listItems(query?: types.ListItemsQuery, options?: RequestOptions): List<types.Item> {
    return new List(this, "/v1/items", query, options);
  }

  /** Create or change any number of items. Each is done or refused by itself. */
  async putItems(
    rows: readonly types.ItemRow[],
    options?: RequestOptions,
  ): Promise<BulkResult<types.Item, types.RefusedItem>> {
    return sendRows(this, "/v1/items", "rows", rows, options);
  }

  /** Show an item. */
  async getItem(sku: string, options?: RequestOptions): Promise<types.Item> {
    return this.request("GET", path`/v1/items/${sku}`, options);
  }

  /** Create an item, or set its name, its prices, its locations and whether it is for sale. */
  async putItem(sku: string, body?: types.ItemSettings, options?: RequestOptions): Promise<types.Item> {
    return this.request("PUT", path`/v1/items/${sku}`, { ...options, body });
  }

  /** Show an adjustment of stock. */
  async getStockAdjustment(sku: string, id: string, options?: RequestOptions): Promise<types.Entry> {
    return this.request("GET", path`/v1/items/${sku}/adjustments/${id}`, options);
  }

  /** Add, take, count or transfer units. */
  async adjustStock(
    sku: string,
    id: string,
    body: types.StockAdjustment,
    options?: RequestOptions,
  ): Promise<types.Entry> {
    return this.request("PUT", path`/v1/items/${sku}/adjustments/${id}`, { ...options, body });
  }

  /** List an item's entries, newest first. */
  listItemEntries(sku: string, query?: types.ListItemEntriesQuery, options?: RequestOptions): List<types.Entry> {
    return new List(this, path`/v1/items/${sku}/entries`, query, options);
  }

  /** Find orders of all customers, by default newest first. */
  findOrders(query?: types.FindOrdersQuery, options?: RequestOptions): List<types.Order> {
    return new List(this, "/v1/orders", query, options);
  }

  /** Make any number of purchases. Each is done or refused by itself. */
  async placeOrders(
    orders: readonly types.PurchaseRow[],
    options?: RequestOptions,
  ): Promise<BulkResult<types.Order, types.RefusedPurchase>> {
    return sendRows(this, "/v1/orders", "orders", orders, options);
  }

  /** Show an order. */
  async getOrderByRef(ref: string, options?: RequestOptions): Promise<types.Order> {
    return this.request("GET", path`/v1/orders/${ref}`, options);
  }

  /**
   * Sell the units of a hold. Call this once the payment is authorized, and only then take the money at the
   * provider.
   */
  async captureOrderByRef(ref: string, body?: types.Capture, options?: RequestOptions): Promise<types.Order> {
    return this.request("POST", path`/v1/orders/${ref}/capture`, { ...options, body });
  }

  /** Move the end of a hold to a later time. */
  async extendOrderByRef(ref: string, body: types.Extension, options?: RequestOptions): Promise<types.Order> {
    return this.request("POST", path`/v1/orders/${ref}/extend`, { ...options, body });
  }

  /** Refund lines or an amount, cancel units that have not been shipped, or record a chargeback. */
  async refundOrderByRef(
    ref: string,
    refund: string,
    body: types.NewRefund,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("PUT", path`/v1/orders/${ref}/refunds/${refund}`, { ...options, body });
  }

  /**
   * Take back a refund's money. This recalls nothing from the provider, so wait until the provider has finally
   * failed or reversed its part.
   */
  async voidRefundByRef(
    ref: string,
    refund: string,
    body: types.NewVoid,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("POST", path`/v1/orders/${ref}/refunds/${refund}/void`, { ...options, body });
  }

  /** End a hold, and make sure that the order is never paid. */
  async releaseOrderByRef(ref: string, options?: RequestOptions): Promise<types.Order> {
    return this.request("POST", path`/v1/orders/${ref}/release`, options);
  }

  /** Ship committed units. */
  async shipOrderByRef(
    ref: string,
    shipment: string,
    body?: types.NewShipment,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("PUT", path`/v1/orders/${ref}/shipments/${shipment}`, { ...options, body });
  }

  /** Give a tracking number to a shipment that has none. */
  async trackShipmentByRef(
    ref: string,
    shipment: string,
    body: types.Tracking,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("PUT", path`/v1/orders/${ref}/shipments/${shipment}/reference`, { ...options, body });
  }

  /** Take back a shipment whose parcel never left. */
  async voidShipmentByRef(
    ref: string,
    shipment: string,
    body: types.NewVoid,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("POST", path`/v1/orders/${ref}/shipments/${shipment}/void`, { ...options, body });
  }

  /** Sum sales and refunds by day and currency. */
  async reportSales(query?: types.ReportSalesQuery, options?: RequestOptions): Promise<types.SalesReport> {
    return this.request("GET", "/v1/reports/sales", { ...options, query });
  }
}
