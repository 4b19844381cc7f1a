//! The export of a random shop's products, and what that file states.

use super::catalogue::{Catalogue, Goods, Product, Sale, Variant};
use rand::RngExt;
use rand::rngs::StdRng;
use std::collections::BTreeMap;

const SHOPIFY: &str = "Handle,Title,Published,Option1 Value,Variant SKU,Variant Price,Image Src,Status";
const WOOCOMMERCE: &str = "ID,Type,SKU,Name,Published,Date sale price starts,Date sale price ends,In stock?,Stock,\
                           Sale price,Regular price,Parent";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Platform {
    Shopify,
    WooCommerce,
}

pub struct Export {
    columns: Vec<&'static str>,
    pub text: String,
    /// By the ids of the rows.
    pub statements: BTreeMap<String, Statement>,
}

#[derive(Debug, Default)]
pub struct Statement {
    /// `None` for a parent.
    pub goods: Option<Goods>,
    /// What the shop charges now, whether or not the file has the columns that show it. `None` for a parent.
    pub price: Option<u32>,
    /// `None` if the file does not say.
    pub is_published: Option<bool>,
    pub name: Option<String>,
    /// The file shows that the row is a parent's.
    pub is_parent: bool,
    /// The file calls the product out of stock, and does not show that WooCommerce keeps count.
    pub is_marked_out_of_stock: bool,
}

impl Export {
    /// A complete export has all columns and cells. Any other may lack any column, statuses, and the rows of products.
    pub fn of(catalogue: &Catalogue, platform: Platform, is_complete: bool, random: &mut StdRng) -> Self {
        let header = if platform == Platform::Shopify { SHOPIFY } else { WOOCOMMERCE };
        // Without one of the first columns, few files get as far as their rows.
        let chance_of_loss = |column: &str| match column {
            "Handle" | "ID" | "Variant SKU" | "SKU" | "Option1 Value" => 0.07,
            "Variant Price" | "Regular price" | "Sale price" => 0.07,
            "Date sale price starts" | "Date sale price ends" => 0.1,
            "Published" if platform == Platform::WooCommerce => 0.1,
            _ => 0.35,
        };
        let is_kept = |column: &&str| is_complete || !random.random_bool(chance_of_loss(column));
        let columns = Vec::from_iter(header.split(',').filter(is_kept));
        let mut export = Self { text: columns.join(",") + "\n", columns, statements: BTreeMap::new() };
        for product in &catalogue.products {
            let mut is_kept = || is_complete || random.random_bool(0.85);
            let (has_own_row, has_status) = (is_kept(), is_kept());
            let status = (has_own_row && has_status).then_some(product.is_published);
            match platform {
                Platform::Shopify => export.add_shopify_product(product, has_own_row, status),
                Platform::WooCommerce => export.add_woocommerce_product(product, has_own_row, status),
            }
        }
        export
    }

    pub fn has_statuses(&self) -> bool {
        self.has("Status") || self.has("Published")
    }

    fn has(&self, column: &str) -> bool {
        self.columns.contains(&column)
    }

    fn add_row(&mut self, cells: &[(&str, &str)]) {
        let cell = |column: &&str| cells.iter().find(|(name, _)| name == column).map_or("", |(_, cell)| cell);
        self.text += &(Vec::from_iter(self.columns.iter().map(cell)).join(",") + "\n");
    }

    /// The product's own row is that of its first variant. `status` is what that row says.
    fn add_shopify_product(&mut self, product: &Product, has_own_row: bool, status: Option<bool>) {
        let handle = &*product.handle;
        for (index, variant) in product.variants.iter().enumerate().skip((!has_own_row).into()) {
            let price = variant.price.to_string();
            let mut cells = vec![
                ("Handle", handle),
                ("Option1 Value", variant.option.unwrap_or("Default Title")),
                ("Variant SKU", variant.sku.as_deref().unwrap_or_default()),
                ("Variant Price", &price),
            ];
            if index == 0 {
                cells.push(("Title", &product.title));
                cells.extend(status.map(|it| ("Status", if it { "active" } else { "draft" })));
                cells.extend(status.map(|it| ("Published", if it { "true" } else { "false" })));
            }
            self.add_row(&cells);
            let option = variant.option.filter(|_| self.has("Option1 Value"));
            let made_id = option.map_or(handle.to_owned(), |option| format!("{handle}:{option}"));
            let id = variant.sku.clone().filter(|_| self.has("Variant SKU")).unwrap_or(made_id);
            let statement = Statement {
                goods: Some(variant.goods),
                price: Some(variant.price),
                is_published: status.filter(|_| self.has_statuses()),
                name: (has_own_row && self.has("Title")).then(|| product.name(option)),
                ..Statement::default()
            };
            self.statements.insert(id, statement);
        }
        for _ in 0..product.further_images {
            self.add_row(&[("Handle", handle), ("Image Src", "image.png")]);
        }
    }

    /// A product with options is a parent, whose variations have rows and statuses of their own.
    fn add_woocommerce_product(&mut self, product: &Product, has_own_row: bool, status: Option<bool>) {
        let is_parent = product.variants[0].option.is_some();
        let parent = format!("id:{}", product.number);
        if is_parent && has_own_row {
            self.add_row(&[
                ("ID", &product.number.to_string()),
                ("Type", "variable"),
                ("Published", digit(status)),
            ]);
            let is_parent = self.has("Type") || self.has("Parent");
            let statement = Statement { is_published: Some(false), is_parent, ..Statement::default() };
            self.statements.insert(parent.clone(), statement);
        }
        for variant in product.variants.iter().filter(|_| is_parent || has_own_row) {
            let number = if is_parent { variant.number } else { product.number };
            let own_status = if is_parent { Some(variant.is_enabled) } else { status };
            let name = product.name(variant.option);
            self.add_row(&[
                ("ID", &number.to_string()),
                ("Type", if is_parent { "variation" } else { "simple" }),
                ("SKU", variant.sku.as_deref().unwrap_or_default()),
                ("Name", &name),
                ("Published", digit(own_status)),
                (
                    "Date sale price starts",
                    if variant.sale == Some(Sale::ToCome) { "2999-01-01" } else { "" },
                ),
                ("Date sale price ends", if variant.sale == Some(Sale::Over) { "2001-01-01" } else { "" }),
                ("In stock?", digit(Some(variant.is_in_stock))),
                ("Stock", if variant.is_tracked { digit(Some(variant.is_in_stock)) } else { "" }),
                ("Sale price", &variant.sale.map(|_| sale_price(variant).to_string()).unwrap_or_default()),
                ("Regular price", &variant.price.to_string()),
                ("Parent", if is_parent { &parent } else { "" }),
            ]);
            let is_published = match own_status {
                Some(true) if is_parent && self.has("Parent") => status,
                Some(true) if is_parent && self.has("Type") => None,
                _ => own_status,
            };
            let shows_count = variant.is_tracked && self.has("Stock");
            let statement = Statement {
                goods: Some(variant.goods),
                price: Some(if variant.sale == Some(Sale::Running) {
                    sale_price(variant)
                } else {
                    variant.price
                }),
                is_published: is_published.filter(|_| self.has_statuses()),
                name: self.has("Name").then_some(name),
                is_parent: false,
                is_marked_out_of_stock: !variant.is_in_stock && self.has("In stock?") && !shows_count,
            };
            let id = variant.sku.clone().filter(|_| self.has("SKU")).unwrap_or(format!("id:{number}"));
            self.statements.insert(id, statement);
        }
    }
}

const fn sale_price(variant: &Variant) -> u32 {
    variant.price - 1
}

/// WooCommerce's cell for yes or no.
fn digit(value: Option<bool>) -> &'static str {
    value.map_or("", |it| if it { "1" } else { "0" })
}
